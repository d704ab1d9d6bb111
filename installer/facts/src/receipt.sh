# shellcheck shell=sh
# named FILE: prints the entries of a receipt as `KIND`, a tab and the entry. They are looked up in the same round trip
# that returns the receipt, so they must be extracted here and not by the installer. The shell cannot parse JSON and
# relies on the format that the tool writes, with one value a line; a test compares both.
named() {
    sed -n -e '/^  "roles": \[$/,/^  \]/s|^    "\([^"]*\)",\{0,1\}$|role\t\1|p' -e 's|^  "unconfirmed": true.*|unconfirmed|p' \
        -e 's|^    "\(/[^"\\]*\)": "[0-9a-f]\{64\}",\{0,1\}$|file\t\1|p' \
        -e 's|^    "\([A-Za-z0-9._+-]*\)": "\1-[^"]*",\{0,1\}$|package\t\1|p' \
        -e 's|^    "\(/[^"\\]*\)",\{0,1\}$|block\t\1|p' \
        -e 's|^    "label \([^ ]*\) of \(/[^"\\]*\)",\{0,1\}$|label\t\1 \2|p' \
        -e 's|^    "\([A-Za-z0-9:_.@-]*\.[a-z]*\)",\{0,1\}$|unit\t\1|p' "$1"
}
