#!/bin/sh
# staleness.sh [TABLE LABEL] [OPTION...]
# Measures staleness while it learns to predict the column LABEL of a CSV file. Default: a generated table.
# Writes the records to staleness.json, and a page with figures to staleness.html.
set -eu
# Without arguments, or if the first one is an option, the script generates a table.
case $#:${1-} in
0: | *:--*)
    work=$(mktemp -d)
    trap 'rm -r "$work"' EXIT
    awk 'BEGIN {
        srand(1)
        print "town,area,price"
        for (row = 0; row < 50000; row++) {
            town = int(30 * rand() ^ 2); area = int(30 + 150 * rand())
            printf "town-%d,%d,%d\n", town, area, 3000 * area - 2000 * town + 80000 * rand()
        }
    }' >"$work/houses.csv"
    set -- "$work/houses.csv" price "$@"
    ;;
1:*) echo "usage: $0 [TABLE LABEL] [OPTION...]" >&2; exit 2 ;;
esac
table=$1 label=$2
shift 2

# Threads race, so one seed is not enough.
relaxed staleness "$table" --label "$label" --hold-out 20% --seeds 3 --json staleness.json "$@"
relaxed report staleness.json --out staleness.html
