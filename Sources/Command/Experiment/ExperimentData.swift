// Reads the data of an experiment, and shares them among its variants. The main thread uses it.

import CommandOptions
import Datasets
import Platform
import Preparation
import Training

/// The rows that were read so far. Variants that differ in an option about the data, or in the loss, which decides how
/// labels are read, have rows of their own. All others share them.
struct ExperimentData {
    private let machine: Topology
    private let team: WorkerTeam
    private var count = 0
    /// The last variant for each way to read the data, and for each model.
    private var byData: [[String: String]: LoadedVariant] = [:]
    private var byModel: [[String: String]: LoadedVariant] = [:]

    private static let dataNames = Set(Options.data.options.map(\.facts.name) + [Options.model.objective.facts.name])
    private static let modelNames = Set(Options.model.options.map(\.facts.name))

    /// The threads of `team` read.
    init(on machine: Topology, team: WorkerTeam) { (self.machine, self.team) = (machine, team) }

    /// The plan with its rows, for runs of N `workers`.
    mutating func load(_ plan: CheckedVariant, workers: Int) throws -> LoadedVariant {
        var loaded = try readOrShare(plan, workers: workers)
        (loaded.number, count) = (count, count + 1)
        return loaded
    }

    private mutating func readOrShare(_ plan: CheckedVariant, workers: Int) throws -> LoadedVariant {
        if let problem = console.host?.problem { return LoadedVariant(plan, on: machine, rows: HostedRows(problem)) }
        let texts = plan.given.texts(without: [])
        var data = texts.filter { Self.dataNames.contains($0.key) }
        // The reader groups the rows by this column.
        data[Setting.partition.name] = plan.data.partition?.groupColumn
        data["scales"] = plan.data.scalesAsNeeded ? "as needed" : nil
        let model = data.merging(texts.filter { Self.modelNames.contains($0.key) }) { $1 }
        let loaded: LoadedVariant
        if let other = byModel[model] ?? byData[data] {
            loaded = try LoadedVariant(plan, sharing: other, isSameModel: byModel[model] != nil, team: team)
        } else if !byData.isEmpty && plan.data.inputs.contains("-") {
            throw InputError(
                at: "standard input", "can be read only once, but the runs differ in how they read the data")
        } else {
            loaded = try LoadedVariant(plan, on: machine, team: team, workers: workers)
        }
        (byData[data], byModel[model]) = (loaded, loaded)
        return loaded
    }
}
