import Foundation
import Measurement
import Reporting
import Testing

/// A record of a run by one worker, with the losses of its evaluations.
func record(
    _ algorithm: String = "sgd", losses: [Double] = [0.7, 0.5, 0.25], seconds: Double = 2, seed: UInt64 = 1,
    status: RunStatus = .completed
) -> RunRecord {
    let settings = RunRecord.Settings(
        algorithm: algorithm, objective: "logistic", l2: 0, intercept: true, workers: 1, placement: "none", cpus: [nil],
        order: "blocks", batchSize: 1, stepSize: "0.5", epochs: losses.count - 1, seed: seed, targetLoss: nil,
        maxSeconds: nil, patience: nil)
    let points = losses.enumerated().map { epoch, loss in
        TrainingPoint(
            epoch: Double(epoch), updates: UInt64(epoch * 1_000), seconds: seconds * Double(epoch) / 2, loss: loss,
            accuracy: 1 - loss, auc: nil, r2: nil, trainLoss: nil, objective: nil, gradientNormSquared: nil)
    }
    let staleness = StalenessRecorder()
    staleness.record(2, count: 2_000)
    return RunRecord(
        settings: settings, train: RunRecord.Data(name: "data", rows: 1_000, features: 3, nonzeros: 9), test: nil,
        variesBy: nil, status: status, points: points, keptPoint: losses.count - 1, updates: 2_000,
        samples: 2_000, seconds: seconds, orderSeconds: 0,
        staleness: StalenessSummary(method: .exact, every: 1, recorders: [staleness]))
}

/// The tables that a program of another package prints of its runs.
@Suite struct TrainingTablesTests {
    @Test func `the table of a run has a line for each evaluation`() {
        #expect(
            TrainingTables.evaluations(of: record()) == """
                epoch  updates  seconds     loss  accuracy
                -----  -------  -------  -------  --------
                    0        0    0.000  0.70000   0.30000
                 1.00    1,000    1.000  0.50000   0.50000
                 2.00    2,000    2.000  0.25000   0.75000

                """)
    }

    @Test func `the summary of a run says how it ended, how fast it was and how stale`() {
        let text = TrainingTables.summary(of: record())
        for fragment in [
            "sgd, logistic, step size 0.5, order blocks, batch 1, seed 1", "completed after 2 s: 1.00 k updates/s",
            "all workers    2,000  2.000    2    2    2    2", "every update was recorded",
        ] {
            #expect(text.contains(fragment), "\(text)")
        }
    }

    @Test func `tables print what an algorithm says about its own figures`() {
        var own = record("own")
        own.add(AlgorithmFigure("agreement", 0.25, text: "\(3) workers agree in \(.share(0.25)) of the parameters"))
        own.add(AlgorithmFigure("rows", 12_345, text: "\(.count(12_345)) rows", isRemark: true))
        own.add(AlgorithmFigure("silent", 1))
        let text = TrainingTables.summary(of: own)
        #expect(text.contains("\n3 workers agree in 25.0% of the parameters\n12,345 rows\n"), "\(text)")
        #expect(TrainingTables.remarks(on: [own]) == "own: 12,345 rows\n")
    }

    @Test func `the summary says whether the wall clock was too slow for the modelled time`() {
        var late = record("csgd")
        var figures = RunRecord.Exchange(
            collective: "multi-server", codec: nil, errorFeedback: false, momentum: 0, nesterov: false, weightDecay: 0,
            clipNorm: nil, warmUpEpochs: 0, clock: "wall", latencySeconds: 1e-4, secondsPerMegabyte: 1e-3,
            ports: "occupied", straggler: nil, computeSeconds: 1e-4, computeWasMeasured: false)
        figures.predictedSecondsPerIteration = 1e-3
        for (seconds, isLate) in [(1.1e-3, false), (8.5e-2, true)] {
            figures.secondsPerIteration = seconds
            late.exchange = figures
            #expect(TrainingTables.summary(of: late).contains("is too slow for the modelled time") == isLate)
        }
        // The ranks' own modelled time is exact, so a miss of 5 percent counts, even without a prediction.
        figures.predictedSecondsPerIteration = nil
        figures.secondsPerIteration = 1e-3
        for (modelled, isLate) in [(1.91, false), (1.89, true)] {
            figures.modelledSeconds = modelled
            late.exchange = figures
            for text in [TrainingTables.summary(of: late), TrainingTables.notes(below: [late])] {
                #expect(text.contains("is too slow") == isLate, "\(text)")
                #expect(text.contains("2 s instead of 1.89 s (5.8% longer);") == isLate, "\(text)")
            }
        }
    }

    @Test func `a comparison has one line for each run, as wide as needed`() {
        let text = TrainingTables.comparison(of: [record(), record("hogwild", losses: [0.7, 1e9], status: .diverged)])
        let lines = text.split(separator: "\n")
        #expect(lines.count == 4 && lines[0].contains("mean tau") && !lines[0].contains("bytes/iteration"))
        #expect(lines[2].hasPrefix("sgd      ") && lines[2].hasSuffix("completed"))
        #expect(lines[3].hasPrefix("hogwild  ") && lines[3].hasSuffix("diverged") && !lines[3].contains("1.000e+09"))
    }
}
