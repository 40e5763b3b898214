// Reads the data of an experiment, and shares them among its variants. The main thread uses this code.

internal import Datasets
internal import Experiments
package import Platform
package import Preparation
internal import Training

extension VariantData {
    /// Loads the data of all requests with the threads of `team`. Variants share their rows, unless they differ in a
    /// data option or in the loss, which decides how labels are read.
    static func all(of requests: [VariantRequest], on machine: Topology, team: WorkerTeam) throws -> [VariantData] {
        // The latest variant for each set of data options, and for each set of data and model options.
        var byRows = [AnyHashable: VariantData]()
        var byModel = [AnyHashable: VariantData]()
        return try requests.enumerated().map { number, request in
            let (rows, model) = request.keys
            var loaded: VariantData
            if let problem = request.problem {
                loaded = VariantData(request, on: machine, rows: HostedRows(problem))
            } else if let other = byModel[model] ?? byRows[rows] {
                loaded = try VariantData(request, sharing: other, isSameModel: byModel[model] != nil, team: team)
            } else if number > 0 && request.data.inputs.contains("-") {
                throw InputError(
                    at: "standard input", "can be read only once, but the runs differ in how they read the data")
            } else {
                loaded = try VariantData(request, on: machine, team: team)
            }
            loaded.number = number
            byRows[rows] = loaded
            byModel[model] = loaded
            // On sparse rows, `hogwild` can replace weight decay with an L2 penalty. That makes it another model.
            guard loaded.kind == .sparse, let changed = loaded.request.withWeightDecayAsPenalty else { return loaded }
            return try VariantData(changed, sharing: loaded, isSameModel: false, team: team)
        }
    }
}

extension DataPlan {
    /// The number of threads worth using to read these data.
    package func readers(on machine: Topology) -> Int {
        // The closure gives the size of an input that is an array in a host program's memory.
        machine.threads(reading: path == nil ? [try? BundledData.flightsLateTrain()] : inputs) {
            LentArrays.at($0)?.byteCount
        }
    }
}
