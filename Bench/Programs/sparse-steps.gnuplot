# Draws the table of `sparse-steps --simulate`, which is in the file `rates`.
set terminal svg size 600,380 font "sans-serif,13" background "white" noenhanced
stats "rates" using "cores" nooutput
set logscale xy
set xtics (1, 2, 4, 8, 16, 32, 64, 128, 256) nomirror
set ytics (0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500) nomirror
set xrange [STATS_min / 1.05:STATS_max * 1.05]
set border 3
set grid linecolor "#dddddd" dashtype solid
set xlabel "simulated cores"
set ylabel "speed (million rows/s)"
set key outside right top Left reverse samplen 2.5
plot "rates" using "cores":"direct" with linespoints title "direct" lc "#0072b2" lw 2 pt 7 ps 0.6, \
    "" using "cores":"C-owners" with lines title "C, owners" lc "#0072b2" dt 2, \
    "" using "cores":"ring" with linespoints title "ring" lc "#d55e00" lw 2 pt 5 ps 0.6, \
    "" using "cores":"C-ring" with lines title "C, ring" lc "#d55e00" dt 2, \
    "" using "cores":"hogwild" with linespoints title "hogwild" lc "#009e73" lw 2 pt 9 ps 0.7, \
    "" using "cores":"local-sgd" with linespoints title "local-sgd" lc "#cc79a7" lw 2 pt 11 ps 0.7, \
    "" using "cores":"asgd" with linespoints title "asgd" lc "#555555" lw 2 pt 13 ps 0.7
