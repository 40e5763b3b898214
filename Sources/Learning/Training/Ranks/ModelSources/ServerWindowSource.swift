// Keeps the model in the windows of servers. The coordinator's thread uses this code.

internal import Messaging
internal import Platform

/// Takes the evaluated model from the servers' windows, one for each chunk of the model.
final class ServerWindowSource: EvaluatedModelSource {
    static let pauser = PauseRule.Pauser.firstWorker
    private let ranks: LocalRanks
    private var windows: [Vector] = []

    init(_ ranks: LocalRanks) throws(InputError) {
        self.ranks = ranks
        let plan = ranks.plan
        for (index, chunk) in plan.chunks.enumerated() {
            // Workers visit the windows in this order, and an update counts when it reaches the last one.
            let vector = try ranks.fabric.openWindow(
                .parameters(chunk: index), on: ranks.owner(ofChunk: index), count: chunk.range.count,
                serverState: index == 0 ? plan.algorithm.serverStateCount : 0,
                isCounted: index == plan.chunks.count - 1,
                lastVersion: plan.counting == nil ? UInt64(plan.steps.total) : .max,
                isFair: plan.gradientServer?.hasFairLock ?? true)
            // All workers read and write this window equally often.
            vector.place(onNodes: ranks.placement?.replicaNodes ?? [])
            windows.append(vector)
        }
    }

    func fill(with start: [Float]) {
        for (chunk, window) in zip(ranks.plan.chunks, windows) { window.begin(at: start, from: chunk.range.lowerBound) }
    }

    var steps: UInt64 { ranks.version(ofChunk: windows.count - 1) }
    func parameters(_ own: OwnModels?) -> [Float] {
        let chunks = windows.reduce(into: [Range<Int>]()) { chunks, window in
            let start = chunks.last?.upperBound ?? 0
            chunks.append(start..<start + window.count)
        }
        let count = chunks.last?.upperBound ?? 0
        return unsafe Blocks.array(of: count, length: Blocks.copyLength(of: Float.self)) { block, parameters in
            for (chunk, window) in zip(chunks, windows) where chunk.overlaps(block) {
                let both = chunk.clamped(to: block)
                unsafe (parameters + both.lowerBound).initialize(
                    from: window.floats.baseAddress! + (both.lowerBound - chunk.lowerBound), count: both.count)
            }
        }
    }
}
