// Gives `RunDefaults` the facts of the data, and says what it has changed. The main thread uses it.

import CommandOptions
import Datasets
import Experiments
import Measurement
import Platform
import Preparation
import Reporting
import Training

extension LoadedVariant {
    /// The default number of workers on `cores` cores.
    func workersThatFit(cores: Int) throws -> Int {
        if case .explicit = try plan.given.placementPolicy() { return cores }
        let count = plan.defaults(on: format).workers(of: algorithms, rows: rows.rowCount, cores: cores)
        // Some options need more workers, such as a fault of rank 3.
        guard count < cores, (try? series(workers: count, team: .unpinned(workers: count))) != nil else { return cores }
        return count
    }

    /// The rows of each of N `workers`, at least 1. All runs of `staleness` use the value of its largest N.
    func rowsPerWorker(workers: Int) -> Int {
        if algorithms.allSatisfy(\.facts.isSerial) { return rows.rowCount }
        let most = plan.variesWorkers ? (try? plan.given.workerCounts())?.max() ?? largest?.workers ?? workers : workers
        return max(1, (files?.reduce(0) { $0 + $1.rows } ?? rows.rowCount) / most)
    }

    /// Says if the default batch size was too large for the data; nil otherwise.
    func batchSizeNote(_ runs: [PreparedRun]) -> String? {
        guard plan.given.batchSize == nil else { return nil }
        for options in runs.map(\.options) {
            let usual = plan.defaults(on: format).batchSize(of: options.algorithm)
            if options.batchSize < usual {
                return "the batch size is \(options.batchSize) instead of \(usual), because each worker has so few rows"
            }
        }
        return nil
    }

    /// Says that a falling default step size has started again with `--model-in`, and how to continue it instead. Nil
    /// if it has not.
    func restartNote(_ run: PreparedRun, _ record: RunRecord) -> String? {
        guard record.modelIn != nil, plan.given.stepSize == nil, plan.given.tune == nil, let last = record.points.last,
            last.epoch > 0,
            let start = (try? StepSize(parsing: record.settings.stepSize))?.start
        else { return nil }
        let epochs = plan.defaults(on: format).usualEpochs
        var usual = run.options.algorithm.facts.stepSize(on: format)
        usual.start = start
        let next = usual.continued(afterEpochs: epochs, updates: Double(epochs) * Double(last.updates) / last.epoch)
        guard next != usual else { return nil }
        return "with \(Options.files.modelIn) the step size starts again at \(start), which can raise the loss; "
            + "\(Options.run.stepSize) '\(next)' continues a run of \(epochs) epochs, but not one of another length"
    }
}
