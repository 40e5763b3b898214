import Measurement
import Testing

@testable import Reporting

/// Each column of each table shows its own quantity of `knownRun`.
@Suite struct KnownColumnsTests {
    private func named<Row>(_ table: RowTable<Row>, _ row: Row) -> [String] {
        zip(table.columns, table.cells(row)).map { "\($0.header): \($1)" }
    }

    @Test func `the comparison of runs`() throws {
        let run = try knownRun()
        #expect(
            named(ComparisonTable(.shared, first: run), run) == [
                "algorithm: asgd", "workers: 2", "batch: 16", "updates/s: 300", "rows/s: 4.80 k", "epochs: 4.50",
                "seconds: 7.500", "epochs to target: 1.50", "seconds to target: < 2.250", "test loss: 0.32000",
                "train loss: 0.18000", "accuracy: 0.76000", "AUC: 0.86000", "mean tau: 4.62 ± 0.37",
                "interrupted: 1.21 ± 0.35", "p50: 3", "p90: 8", "p99: 21", "max: 55", "lost: 4.2%", "merge delay: -",
                "ended: stopped early",
            ])
    }

    @Test func `the comparison of exchanges`() throws {
        let run = try knownRun()
        #expect(
            named(ComparisonTable(.exchange, first: run), run) == [
                "algorithm: asgd", "collective: server", "codec: sign + feedback", "workers: 2", "batch: 16",
                "iterations: 2,250", "s/iteration: 3.30 ms", "predicted: 2.90 ms", "bytes/iteration: 2.00 KiB",
                "ratio: 28.4", "epochs: 4.50", "seconds: 7.500", "iterations to target: 750",
                "seconds to target: < 2.250", "test loss: 0.32000", "accuracy: 0.76000", "varsigma^2: 0.340",
                "ended: stopped early",
            ])
    }

    @Test func `the evaluations of a classifier and of ratings`() throws {
        var point = try knownRun().points[2]
        func found() -> [String] {
            named(EvaluationTable(point, hasTest: true, hasTrainLoss: true, hasGradientNorm: true, updates: 9), point)
        }
        let head = ["epoch: 3.00", "updates: 1,500", "seconds: 4.750"]
        let tail = ["gradient norm^2: 3.50", "consensus: 0.00500"]
        let classifier = ["test loss: 0.32000", "train loss: 0.18000", "accuracy: 0.76000", "AUC: 0.86000"]
        #expect(found() == head + classifier + tail)
        point.accuracy = nil
        point.auc = nil
        point.rmse = 0.8
        #expect(found() == head + ["test RMSE: 0.80000", "train RMSE: 0.60000", "R2: 0.26000"] + tail)
    }

    @Test func `the staleness of one run and of several seeds`() throws {
        let runs = try knownSeeds()
        var table = StalenessTable(first: runs[0], workers: [2])
        let text = table.header + table.line([runs[0]]) + table.line(runs)
        #expect(
            cells(text) == [
                "N|updates/s|test loss|mean tau|interrupted|p50|p99|max|lost",
                "2|300|0.32000|4.6 ± 0.4|1.210|3|21|55|4.2%", "2|340|0.36000|5.0 ± 0.3|1.290|3|21|55|4.6%",
            ])
    }

    @Test func `the seeds of one algorithm, and the means of several algorithms`() throws {
        let runs = try knownSeeds()
        let summary = try #require(RunSummary(of: runs))
        var table = SeedsTable(first: runs[0])
        let text = table.header + table.line(runs[1]) + table.lines(summary)
        #expect(
            cells(text) == [
                "seed|test loss|accuracy|seconds|updates/s|mean tau|ended",
                "80|0.35000|0.76600|9.000|330|4.920|stopped early", "mean|0.36000|0.76800|9.500|340|5.020",
                "±|0.02646|0.00529|1.323|26.5|0.2646", "sd|0.04583|0.00917|2.291|45.8|0.4583",
            ])
        var means = SeedsTable(first: runs[0], algorithms: ["asgd"])
        let line = means.lines(summary)
        #expect(
            cells(means.header + line) == [
                "algorithm|workers|runs|test loss|accuracy|seconds|updates/s|mean tau|merge delay|ended",
                "asgd|2|3|0.36000 ± 0.02646|0.76800 ± 0.00529|9.500 ± 1.323|340 ± 26.5|5.020 ± 0.2646|-|stopped early",
            ])
        #expect(abs((summary.r2?.mean ?? 0) - 0.272) < 1e-12 && summary.seeds == [77, 80, 86])
    }

    @Test func `the runs on the page, with the number of seeds that reached the target`() throws {
        let table = try figures(knownSeeds()).runsTable(0.36)
        let found = table.matches(of: /data-column="([^"]*)"[^>]*>([^<]*)</).map { "\($0.1): \($0.2)" }
        #expect(
            found == [
                "algorithm: asgd sign", "N: 2", "seeds: 3", "test loss: 0.36 ± 0.03", "accuracy: 0.768 ± 0.005",
                "s/iteration: 3.30 ms", "bytes/iteration: 2.00 KiB", "updates/s: 340", "seconds: 10 ± 1",
                "mean tau: 5.0 ± 0.3", "max tau: 55",
                "modelled time to target: &lt; 4.83 s (2 of 3)", "MB sent to target: &lt; 3.000e-05 (2 of 3)",
                "ended: stopped early",
            ])
    }

    @Test func `the lines on a run`() throws {
        let run = try knownRun()
        let lines = cells(TrainingTables.summary(of: run))
        let expected = [
            "asgd, logistic, step size 0.125, order blocks, batch 16, seed 77",
            "stopped early after 7.50 s: 300 updates/s, 4.80 k rows/s; target after < 2.25 s, 1.50 epochs; evaluation took "
                + "170 ms (every 7 epochs and at the end; ~ marks figures of 1,200 of 8,000 rows)",
            "kept the model of epoch 3.00: loss 0.32000, training loss 0.18000",
            "step size of theorem 4.2.2 for T = 4500: L 1.10, sigma 3.30, f(x_1) - f* 2.20, sigma' 4.40, varsigma 5.50, "
                + "rho 0.660, tau 7.70; the formula printed in the book gives 0.06250",
            "collective server, codec sign with error feedback, momentum 0.9, weight decay 0.002, gradients clipped to "
                + "2.5, warm-up 0.75 epochs",
            "each iteration: 3.30 ms (predicted 2.90 ms), 2.00 KiB in 6.5 messages, codecs of one worker took 210 us; "
                + "compression ratio 28.4; 250 gradients dropped (10.0%)",
            "faults loss:0.03: of 4,000 messages, 120 (3.0%) were lost, and 280 (7.0%) were never sent; stopped workers "
                + "skipped 37 steps; skips",
            "loss of the workers' own models: 0.46000 to 0.48000, 0.47000 on average",
            "partition sorted, 3,900 to 4,100 rows per worker: varsigma^2 0.880 at x_0, 0.340 at the model that was kept",
            "seconds are modelled time on a modelled network: latency 50.0 us, 800 us per megabyte, occupied ports; a "
                + "minibatch takes 1.50 ms; coding takes no time; messages take as long as for a model of 25,000 "
                + "parameters; stragglers lognormal:1",
        ]
        #expect(expected.filter { !lines.contains($0) } == [])
    }

    @Test(arguments: [(1.0, false), (2.5, true), (4.0, true)])
    func `a law that was fitted to interruptions says so`(interruption: Double, isRemarked: Bool) throws {
        var run = try knownRun()
        run.staleness.parts?.interruption.meanUpdates = interruption
        let line = try #require(cells(TrainingTables.staleness(of: run)).first { $0.hasPrefix("fitted law") })
        #expect(line.hasSuffix("; most of tau is from interruptions") == isRemarked)
    }

    @Test func `lost updates that were not counted are unknown`() throws {
        let run = try knownRun { ($0.staleness.lostUpdateRate, $0.staleness.lostUpdateSamples) = (nil, 0) }
        #expect(cells(TrainingTables.staleness(of: run)).contains { $0.hasPrefix("lost updates: unknown") })
    }

    @Test func `the details of staleness`() throws {
        let noisy = MeasurementCost(secondsWith: [4, 2, 8], secondsWithout: [3, 3, 4])
        #expect(TrainingTables.text(noisy).hasPrefix("the cost of recording staleness is undecided: "))
        let lines = cells(TrainingTables.staleness(of: try knownRun()))
        let expected = [
            "mean tau 4.62 ± 0.37: 3.41 ± 0.12 from concurrency, 1.21 ± 0.35 from interruption (19 updates)",
            "of the mean tau, 2.15 ± 0.24 arose while workers waited for the lock",
            "fitted law: poisson:3.25 (mean 3.25, total variation distance 0.064)",
            "staleness|updates|mean|p50|p90|p99|max", "worker 0|600|3.300|2|7|18|44", "worker 1|400|6.600|4|9|23|55",
            "server 5|990|5.100|6|11|25|47", "all workers|1,000|4.620|3|8|21|55", "read span|70|1.700|1|5|12|17",
            "about one update in 61 was timed, and the others were counted (clock: counter)",
            "from read to write: 63.0% of the workers' time; other workers were busy for 87.0% of that time",
            "lost updates: 4.2% of 5,300 counted writes to coordinates",
            "recording staleness takes 3.1% of throughput (quartiles 2.2% to 4.7% over 25 pairs of passes)",
            "gradients in flight at an update: 5.620 on average, at most 14",
            "mean time from a read to its update: 27 ms",
            "oldest neighbour model (of 1 pairs): worker 1 mixes in the model of worker 0, which is 2.400 iterations "
                + "behind on average, at most 13",
            "torn reads: 7.5% of 640 reads saw different versions of the model's parts",
            "waits for the lock: 50% below 8 ms, 90% below 32 ms; mean tau 2.10 for waits up to the median, 8.20 for the "
                + "longest (100 updates sampled)",
            "mean tau over time: ▃█ (1.90 to 6.80)",
            "row i, column j: updates by worker j missed per update of worker i, on average over 500 updates",
            "L3|workers|updates|mean tau", "3|1|600|3.300", "8|1|400|6.600",
        ]
        #expect(expected.filter { !lines.contains($0) } == [], "\(lines)")
        // The matrices cover half of the updates: 300 of worker 0, and 200 of worker 1.
        let matrix = TerminalMatrix([[30, 960], [1_300, 20]], updates: [300, 200]).rendered()
        #expect(TrainingTables.staleness(of: try knownRun()).ranges(of: matrix).count == 2)
    }

    @Test func `the details say if no law fits`() throws {
        let text = TrainingTables.staleness(of: try knownRun { $0.staleness.fit?.law = nil })
        #expect(text.contains("fitted law: none fits (total variation distance 0.064 for the best)"))
    }

    @Test func `the merge delay of replicas`() throws {
        let run = try knownRun { $0.staleness.counts = .mergeDelay }
        #expect(named(ComparisonTable(.shared, first: run), run).contains("merge delay: 4.620"))
        #expect(
            TrainingTables.remarks(on: [run]).contains("5 unmerged updates behind the others on average, at most 55 "))
    }
}
