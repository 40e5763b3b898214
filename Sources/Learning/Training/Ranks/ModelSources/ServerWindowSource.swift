// Keeps the model in servers' windows, memory that other ranks can update. The coordinator's thread uses this code.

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
            // The window closes after this many updates. For a `CountingAlgorithm`, their number is not known.
            let lastVersion = plan.counting == nil ? UInt64(plan.steps.total) : UInt64.max
            // Workers visit the windows in this order, and an update counts when it reaches the last one.
            let vector = try ranks.fabric.openWindow(
                .parameters(chunk: index), on: ranks.owner(ofChunk: index), count: chunk.range.count,
                serverState: index == 0 ? plan.algorithm.serverStateCount : 0,
                isCounted: index == plan.chunks.count - 1, lastVersion: lastVersion,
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

    /// Concatenates the windows. Threads copy blocks of the result, and a block may span several chunks.
    func parameters(_ own: OwnModels?) -> [Float] {
        let chunks = windows.reduce(into: [Range<Int>]()) { chunks, window in
            let start = chunks.last?.upperBound ?? 0
            chunks.append(start..<start + window.count)
        }
        let count = chunks.last?.upperBound ?? 0
        return unsafe Blocks.array(of: count, length: Blocks.copyLength(of: Float.self)) { block, parameters in
            for (chunk, window) in zip(chunks, windows) where chunk.overlaps(block) {
                let overlap = chunk.clamped(to: block)
                unsafe (parameters + overlap.lowerBound).initialize(
                    from: window.floats.baseAddress! + (overlap.lowerBound - chunk.lowerBound), count: overlap.count)
            }
        }
    }
}
