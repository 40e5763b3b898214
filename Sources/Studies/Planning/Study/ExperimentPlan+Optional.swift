// Adds the default algorithms that a study can do without, such as gossip. The main thread uses this code.

internal import Experiments
internal import Measurement
internal import Platform
internal import Training

extension ExperimentPlan {
    /// An algorithm that is only timed is left out if its shortest runs would take more than this share of the budget.
    private static let mostShareOfOnlyTimed = 0.25

    /// Adds the series of `AlgorithmChoice.optional`, with the worker counts and the batch sizes of `others`. Returns a
    /// note on each algorithm that is left out.
    mutating func addOptionalAlgorithms(beside others: [PreparedRun], of loaded: VariantData) throws -> [String] {
        let hasSeveralWorkers = others.contains { $0.workers > 1 }
        var notes: [String] = []
        for (algorithm, isOnlyTimed) in loaded.request.algorithms.optional where hasSeveralWorkers || !isOnlyTimed {
            if let reason = Self.reason(against: algorithm, isOnlyTimed: isOnlyTimed, in: loaded.request) {
                notes.append("\(algorithm.name) is left out, because \(reason)")
                continue
            }
            do {
                series += try others.map { run -> Series in
                    let named = try loaded.with(algorithm, batchSize: run.options.batchSize)
                    let variant = isOnlyTimed ? named.onlyTimed : named
                    return (variant, try variant.series(workers: run.workers, team: run.placement)[0])
                }
            } catch let error as InputError {
                notes.append("\(algorithm.name) is left out: \(error)")
            }
        }
        return notes
    }

    private static func reason(against algorithm: Algorithm, isOnlyTimed: Bool, in request: VariantRequest) -> String? {
        if let reason = request.algorithms.reason(against: algorithm) { return reason }
        let onlyByName = "it runs only if \(Setting.algorithm) names it"
        if request.clock == .mpi { return "with \(Setting.clock) mpi \(onlyByName)" }
        let sweepsSteps = request.names.swept[Setting.stepSize.name] != nil
        return isOnlyTimed && sweepsSteps ? "with several step sizes \(onlyByName)" : nil
    }

    /// Removes the series that are only timed, and their `configs`, if they do not fit the `budget`. A resumed study
    /// keeps them if its `stored` runs have some.
    mutating func dropOnlyTimed(from configs: inout [PreparedConfig], budget: Double, resuming stored: [RunRecord]) {
        let onlyTimed = configs.filter(\.isOnlyTimed)
        let seconds = onlyTimed.map(\.leastSeconds).reduce(0, +)
        guard seconds > Self.mostShareOfOnlyTimed * budget, !stored.contains(where: \.isOnlyTimed) else { return }
        configs.removeAll(where: \.isOnlyTimed)
        series.removeAll(where: \.loaded.request.isOnlyTimed)
        let name = onlyTimed[0].runs[0].options.algorithm.name
        add(["\(name) is left out, because it is too slow for the \(Setting("budget"))"], to: series.indices)
    }
}
