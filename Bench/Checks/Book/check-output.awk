# Copies the output of the page for teachers, and checks it. A line `#> TEXT` must match a line of the output above it,
# behind the line that the previous `#>` matched. In TEXT, `...` matches any text. Runs of spaces count as one.

function squeezed(text) {
    gsub(/ +/, " ", text)
    sub(/^ /, "", text)
    sub(/ $/, "", text)
    return text
}

function matches(line, pattern,    pieces, count, i, place) {
    count = split(pattern, pieces, /[.][.][.]/)
    if (count == 1) return line == pattern ""
    if (substr(line, 1, length(pieces[1])) != pieces[1] "") return 0
    line = substr(line, length(pieces[1]) + 1)
    for (i = 2; i < count; i++) {
        if (!(place = index(line, pieces[i]))) return 0
        line = substr(line, place + length(pieces[i]))
    }
    place = length(line) - length(pieces[count])
    return place >= 0 && substr(line, place + 1) == pieces[count] ""
}

/^#> / {
    checked++
    isChecking = 1
    for (i = used + 1; i <= lines && !matches(output[i], squeezed(substr($0, 4))); i++) {}
    if (i <= lines) used = i
    else missing[++failures] = command "\n    " $0
    next
}

isChecking { lines = used = isChecking = 0 }
/^\$ relaxed / { command = $0 }
/^[0-9]+ commands in / { isComplete = 1 }
{
    print
    fflush()
    output[++lines] = squeezed($0)
}

END {
    for (i = 1; i <= failures; i++) print "Bench/Checks/Book/run: this line is not in the output of " missing[i] > "/dev/stderr"
    if (!isComplete) print "Bench/Checks/Book/run: the page stopped at " command > "/dev/stderr"
    else printf "%d of %d lines are as the page says\n", checked - failures, checked
    exit failures || !isComplete
}
