// Reads the data of an experiment, and shares them among its variants. The main thread uses this code.

internal import Datasets
internal import Experiments
package import Platform
package import Preparation
internal import Training

extension LoadedVariant {
    /// Loads the data of all requests with the threads of `team`. Variants share their rows, unless they differ in a
    /// data option or in the loss, which decides how labels are read.
    static func all(of requests: [VariantRequest], on machine: Topology, team: WorkerTeam) throws -> [LoadedVariant] {
        // The latest variant for each set of data options, and for each set of data and model options.
        var byRows = [AnyHashable: LoadedVariant]()
        var byModel = [AnyHashable: LoadedVariant]()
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
            byRows[rows] = loaded
            byModel[model] = loaded
            guard loaded.kind == .sparse, let changed = request.withWeightDecayAsPenalty else { return loaded }
            return try LoadedVariant(changed, sharing: loaded, isSameModel: false, team: team)
        }
    }
}

extension DataPlan {
    /// The number of threads worth using to read these data.
    package func readers(on machine: Topology) -> Int {
        machine.threads(reading: path == nil ? [try? BundledData.flightsLateTrain()] : inputs)
    }
}
