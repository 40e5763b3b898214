import Glibc
import Measurement
import Reporting
import Testing

@testable import Experiments

/// The verdicts of whole studies whose true speed-up is known.
@Suite struct ScriptedVerdictTests {
    /// The row of two workers. `speedUp` gives their speed in each round. All timings vary by up to 5 percent, and the
    /// distances of the losses to their floor by up to 10.
    private func row(seed: Int, lineNanoseconds: [Double], speedUp: @escaping (_ round: Int) -> Double) throws
        -> StudyRow
    {
        let trials = ScriptedTrials([[1, 2].map { .init(workers: $0, secondsPerRow: 1e-6) }])
        trials.lineNanoseconds = lineNanoseconds
        trials.speedFactor = { config, round in
            (config == 0 ? 1 : speedUp(round)) * exp(0.1 * (ScriptedTrials.luck(seed, config, round) - 0.5))
        }
        trials.disturb = { loss, trial, config in
            0.2 + (loss - 0.2) * exp(0.2 * (ScriptedTrials.luck(seed, config, trial.seed, Int(trial.place.rows)) - 0.5))
        }
        try trials.study(budget: 60)
        return StudyReport(zip([1, 2], trials.record.races).map(record)).rows[1]
    }

    private func record(workers: Int, race: RaceResult?) -> RunRecord {
        let settings = RunRecord.Settings(
            algorithm: "hogwild", objective: "logistic", l2: 0, intercept: true, workers: workers, placement: "none",
            cpus: [], order: "shuffled", batchSize: 1, stepSize: "1", epochs: 1, seed: 1, targetLoss: nil,
            maxSeconds: nil, patience: nil)
        let point = TrainingPoint(
            epoch: 1, updates: 1, seconds: 1, loss: 1, accuracy: nil, auc: nil, r2: nil, trainLoss: nil,
            objective: nil, gradientNormSquared: nil)
        var record = RunRecord(
            settings: settings, train: RunRecord.Data(name: "rows", rows: 1, features: 1, nonzeros: 1), test: nil,
            variesBy: .threads, status: .completed, points: [point], keptPoint: 0, updates: 1, samples: 1, seconds: 1,
            orderSeconds: 0, staleness: StalenessSummary(method: .off, every: 0, recorders: []))
        record.race = race
        return record
    }

    @Test(arguments: [(1.4, "sooner"), (0.7, "later")], 1...5)
    func `a steady speed-up is decided`(truth: (speedUp: Double, verdict: String), seed: Int) throws {
        let row = try row(seed: seed, lineNanoseconds: Array(repeating: 26, count: 30)) { _ in truth.speedUp }
        #expect(row.verdict == truth.verdict)
    }

    /// The speed changes before the round `change`, and the cache-line latency may show why.
    @Test(arguments: [3, 6, 9], [true, false])
    func `timings that change twofold in mid-study are not decided`(change: Int, isDistanceSeen: Bool) throws {
        let lines: [Double] = (0..<30).map { isDistanceSeen && $0 > change ? 117 : 26 }
        for (before, after) in [(1.4, 0.7), (0.7, 1.4)] {
            let row = try row(seed: change, lineNanoseconds: lines) { $0 < change ? before : after }
            #expect(row.verdict == "undecided", "from \(before) to \(after)")
            #expect((row.soonerAtOtherLatency != nil) == isDistanceSeen)
        }
    }
}
