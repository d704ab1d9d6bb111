# shellcheck shell=bash
# Reads one or more JSON documents from standard input. Empty, truncated or invalid input makes the query unknown.
# A path is a JSON pointer in which `*` stands for any one key or index: /slaves/*/hostname.

# json_field PATH: prints each string, number and boolean at the path, one per line.
json_field() {
    json_rows "- $1 ."
}

# json_rows 'NAME PATH FIELD…'…: prints a tab-separated row for each value at PATH, with NAME and the fields. A field is a path
# below that value, or `.` for the value itself. Multiple values are joined by spaces, and a missing field is `-`. The PATH `.` is
# the whole document. The NAME `-` is not printed, nor is a row whose fields are all missing.
json_rows() {
    # The record separator is the quotation mark, so records alternate between JSON structure and string contents.
    # shellcheck disable=SC2016 # a program of awk
    LC_ALL=C awk '
    function pattern(path) {
        if (path == ".") return ""
        gsub(/[.+?(){}|$]/, "[&]", path)
        gsub(/[*]/, "[^/]*", path)
        return path
    }
    function unescaped(text,    plain, at, letter, code, i) {
        for (plain = ""; at = index(text, "\\"); text = substr(text, at + 2)) {
            plain = plain substr(text, 1, at - 1)
            letter = substr(text, at + 1, 1)
            if (letter == "u") {
                for (code = i = 0; i < 4; i++) code = code * 16 + index("123456789abcdef", tolower(substr(text, 2 + at++, 1)))
                letter = code < 32 ? " " : code < 127 ? sprintf("%c", code) : substr(text, at - 4, 6)
            } else if (letter ~ /[bfnrt]/) letter = " "
            plain = plain letter
        }
        return plain text
    }
    function begin_value() {
        if (expected != "value") exit wrong = 1
        here = depth ? path[depth] "/" key[depth] : ""
    }
    function end_value(    t, f, line) {
        expected = depth ? "," : "value"
        documents += !depth
        for (t = 1; t <= tables; t++) {
            if (!found[t] || depth != level[t]) continue
            line = name[t]
            for (f = 1; f <= width[t]; f++) {
                line = line "\t" (cell[t, f] == "" ? "-" : cell[t, f])
                cell[t, f] = ""
            }
            rows[++count] = name[t] == "-" ? substr(line, 3) : line
            found[t] = 0
        }
    }
    function scalar(text,    t, f) {
        begin_value()
        if (text != "" && here ~ any) {
            text = unescaped(text)
            for (t = 1; t <= tables; t++) for (f = 1; f <= width[t]; f++) if (here ~ field[t, f]) {
                cell[t, f] = cell[t, f] (cell[t, f] == "" ? "" : " ") text
                found[t] = 1
            }
        }
        end_value()
    }
    function token(word) {
        if (word == "{" || word == "[") {
            begin_value()
            path[++depth] = here
            key[depth] = 0
            closing[depth] = word == "{" ? "}" : "]"
            expected = word == "{" ? "key" : "value"
        } else if (depth && word == closing[depth]) {
            depth--
            end_value()
        } else if (word == "," && expected == ",") {
            if (closing[depth] == "]") key[depth]++
            expected = closing[depth] == "]" ? "value" : "key"
        } else if (word == ":" && expected == ":") expected = "value"
        else if (depth && word ~ /^(true|false|null|-?[0-9][-+.0-9eE]*)$/) scalar(word == "null" ? "" : word "")
        else exit wrong = 1
    }
    BEGIN {
        RS = "\""
        expected = "value"
        for (t = 1; t < ARGC; t++) {
            width[t] = split(ARGV[t], words, " ") - 2
            name[t] = words[1]
            level[t] = gsub("/", "/", words[2])
            for (f = 1; f <= width[t]; f++) any = any (any == "" ? "" : "|") (field[t, f] = "^" pattern(words[2]) pattern(words[f + 2]) "$")
        }
        tables = ARGC - 1
        ARGC = 1
    }
    # The two most common records need no splitting.
    !in_string && $0 == ":" && expected == ":" { expected = "value"; in_string = 1; string = ""; next }
    !in_string && $0 == "," { token(","); in_string = 1; string = ""; next }
    !in_string {
        gsub(/[][{},:]/, " & ")
        gsub(/\r/, " ")
        for (w = 1; w <= NF; w++) token($w)
        in_string = 1
        string = ""
        next
    }
    index($0, "\\") && match($0, /\\+$/) && RLENGTH % 2 { string = string $0 "\""; next }
    {
        in_string = 0
        string = string $0
        if (!depth || string ~ /[\n\t]/) exit wrong = 1
        if (expected != "key") { scalar(string); next }
        key[depth] = unescaped(string)
        gsub("/", "~1", key[depth])
        expected = ":"
    }
    END {
        if (wrong || depth || !documents) exit 1
        for (r = 1; r <= count; r++) print rows[r]
    }' "$@" || no_answer 'the answer is empty, cut off, or not JSON'
}
