// Compares the speed of training with and without recording staleness, in turns. The main thread starts the runs.

import BenchSupport
import Datasets
import Measurement
import Objectives
import Platform
import Reporting
import Training

struct RecordingCost {
    let pairs: Int

    /// Measures the cost of recording for `hogwild` on one model, and for `asgd` with one row per update.
    ///
    /// It uses many pairs of short runs, because the speed of a virtual machine can change threefold from one second to
    /// the next.
    func run(_ train: SparseDataset, _ team: WorkerTeam) throws {
        for algorithm in [Algorithm(Hogwild.self, settings: "layout=shared"), Algorithm(ASGD.self)] {
            let (with, without) = ("recorded", "nothing recorded")
            let contest = try Contest(
                rounds: pairs, unit: "updates/s",
                [
                    .init(without) { try updatesPerSecond(algorithm, train, team, .off) },
                    .init(with) { try updatesPerSecond(algorithm, train, team, .sampled(every: nil)) },
                ])
            print("\(algorithm.name) on \(train.name), \(team.count) workers, one row per update")
            print(contest.rendered(reference: without))
            guard let ratio = contest.ratio(of: with, to: without),
                let error = contest.standardError(ofRatioOf: with, to: without)
            else { continue }
            print(
                Verdict(
                    "\(algorithm.name), with recording vs without", figure: contest.figures[1].quantile(0.5),
                    reference: contest.figures[0].quantile(0.5),
                    unit: "updates/s", ratio: ratio, standardError: error, .atLeast(0.97)))
        }
    }

    private func updatesPerSecond(
        _ algorithm: Algorithm, _ train: SparseDataset, _ team: WorkerTeam, _ recording: StalenessRecording
    ) throws -> Double {
        var options = TrainingOptions(algorithm)
        options.epochs = 1
        options.evaluationsPerEpoch = 0
        options.trainLoss = .never
        options.stepSize = StepSize(0.01)
        options.staleness = recording
        let problem = LinearProblem(objective: LinearObjective(), train: train)
        let record = try TrainingRun(problem: problem, workers: team.count, team: team, options: options).run().record
        guard recording == .off || record.staleness.all.count > 0 else {
            throw WrongResult("no staleness was recorded")
        }
        return record.updatesPerSecond
    }
}
