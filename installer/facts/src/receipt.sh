# shellcheck shell=sh
# named FILE: prints each entry of a receipt as `KIND`, a tab and the entry. The host extracts them so that it can inspect them in
# the same round trip that returns the receipt. This is not a JSON parser: it relies on the tool writing one value per line, which
# a test checks.
named() {
    sed -n -e '/^  "roles": \[$/,/^  \]/s|^    "\([^"]*\)",\{0,1\}$|role\t\1|p' -e 's|^  "unconfirmed": true.*|unconfirmed|p' \
        -e 's|^    "\(/[^"\\]*\)": "[0-9a-f]\{64\}",\{0,1\}$|file\t\1|p' \
        -e 's|^    "\([A-Za-z0-9._+-]*\)": "\1-[^"]*",\{0,1\}$|package\t\1|p' \
        -e 's|^    "\(/[^"\\]*\)",\{0,1\}$|block\t\1|p' \
        -e 's|^    "label \([^ ]*\) of \(/[^"\\]*\)",\{0,1\}$|label\t\1 \2|p' \
        -e 's|\\\\|\\|g' -e 's|^    "\([A-Za-z0-9:_.@\\-]*\.[a-z]*\)",\{0,1\}$|unit\t\1|p' "$1"
}
