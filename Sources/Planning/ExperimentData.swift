// Reads the data of an experiment, and shares them among its variants. The main thread uses it.

internal import Datasets
internal import Experiments
package import Platform
package import Preparation
internal import Training

extension LoadedVariant {
    /// The requests with their rows, which the threads of `team` read. Variants that differ in a setting about the data,
    /// or in the loss, which decides how labels are read, have rows of their own. All others share them.
    static func all(of requests: [VariantRequest], on machine: Topology, team: WorkerTeam) throws -> [LoadedVariant] {
        // The last variant for each way to read the data, and for each model.
        var (byRows, byModel) = ([AnyHashable: LoadedVariant](), [AnyHashable: LoadedVariant]())
        return try requests.enumerated().map { number, request in
            let (rows, model) = request.keys
            var loaded: LoadedVariant
            if let problem = request.problem {
                loaded = LoadedVariant(request, on: machine, rows: HostedRows(problem))
            } else if let other = byModel[model] ?? byRows[rows] {
                loaded = try LoadedVariant(request, sharing: other, isSameModel: byModel[model] != nil, team: team)
            } else if number > 0 && request.data.inputs.contains("-") {
                throw InputError(
                    at: "standard input", "can be read only once, but the runs differ in how they read the data")
            } else {
                loaded = try LoadedVariant(request, on: machine, team: team)
            }
            loaded.number = number
            (byRows[rows], byModel[model]) = (loaded, loaded)
            guard loaded.kind == .sparse, let changed = request.withWeightDecayAsPenalty else { return loaded }
            return try LoadedVariant(changed, sharing: loaded, isSameModel: false, team: team)
        }
    }
}

extension DataPlan {
    /// The number of threads that pay for reading these data.
    package func readers(on machine: Topology) -> Int {
        machine.threads(reading: path == nil ? [try? BundledData.flightsLateTrain()] : inputs)
    }
}
