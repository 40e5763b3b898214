// Finds out how often the groups of `HierarchicalAveraging` should average. It runs on the main thread.

import RelaxedSGD

/// Tunes the step size for each period, and repeats the run with each seed. Runs that are already saved at `path` are
/// reused. Returns the table and the number of reused runs.
func sweepPeriods(_ periods: [Int], seeds: [UInt64] = [1, 2, 3], savingTo path: String) throws -> (String, Int) {
    let problem = HuberProblem(rows: 512, features: 10, seed: 1)
    let requests = try periods.map { period in
        var options = TrainingOptions(Algorithm(HierarchicalAveraging.self, settings: "group=2,period=\(period)"))
        options.epochs = 2
        options.batchSize = 16
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 1e-3, secondsPerMegabyte: 800e-6))
        options.clock.computeSeconds = 1e-3
        var request = RunRequest(problem: problem, workers: 4, options: options, seeds: seeds)
        request.tunesStepSize = true
        request.label = "hierarchical-averaging"
        request.swept = ["period": "\(period)"]
        return request
    }
    let experiment = try Experiment(requests)
    let kept = try experiment.resume(from: path)
    try experiment.run(savingTo: path)
    return (experiment.table(), kept)
}
