// Keeps each worker's model in a window, which other workers can change. The coordinator's thread uses this code.

internal import Messaging
internal import Platform

/// Evaluates the mean of the workers' models, each of which is in a window.
final class WindowMeanSource: EvaluatedModelSource {
    static let pauser = PauseRule.Pauser.firstWorker
    private let fabric: Fabric
    private let windows: [Vector]

    init(_ ranks: LocalRanks) throws(InputError) {
        let count = ranks.plan.run.problem.parameterCount
        fabric = ranks.fabric
        windows = try ranks.workers.map { worker throws(InputError) in
            try ranks.fabric.openWindow(.parameters, on: worker.rank, count: count, isCounted: false)
        }
    }

    func fill(with start: [Float]) { for window in windows { window.begin(at: start) } }

    var steps: UInt64 { fabric.updates }

    func ownModels(in group: any RankGroup, atEndOf segment: Int?) -> OwnModels? {
        OwnModels(windows.map(\.elements), present: Array(windows.indices), weights: nil, team: group.local.evaluators)
    }
}
