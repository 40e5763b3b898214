// Applies gradients to the model on the servers. Runs on the thread of the worker that holds the window's lock.

internal import Messaging
internal import Platform

/// The optimizer of the run, with a separate state for each chunk of the model. Each chunk has its own window.
final class ServerOptimizer: @unchecked Sendable {
    // Sendable: a window's optimizer and buffer are only used under that window's lock.

    private let chunks: [Range<Int>]
    /// One optimizer for each chunk; empty for plain SGD.
    private let optimizers: [any Optimizer]
    /// For each chunk, a buffer for the chunk's part of a gradient that is longer than the chunk.
    private let buffers: [Vector]
    /// The optimizer for sparse gradients, which need a single window; nil if there is no such optimizer.
    let sparse: CoordinateOptimizer?

    /// Set `cutsGradients` if the vectors passed to `descend` have extra elements after the gradient, such as a count.
    /// `descend` then needs a buffer to cut out the gradient, even if the model has only one chunk.
    init(for run: RunPlan, _ layout: ModelServers = ModelServers(), cutsGradients: Bool = false) throws(InputError) {
        let rule = run.options.stepRule
        chunks = layout.chunks(parameters: run.problem.parameterCount).map(\.range)
        let chunksWithOptimizer = rule.needsOptimizer ? chunks : []
        sparse = chunks.count == 1 ? try rule.makeSparseOptimizer(parameters: chunks[0].count) : nil
        if let sparse {
            optimizers = [sparse]
        } else {
            optimizers = try chunksWithOptimizer.map { chunk throws(InputError) in try rule.makeOptimizer(for: chunk) }
        }
        // Register the optimizers with the run, which restores and saves their state.
        for (optimizer, chunk) in zip(optimizers, chunks) { run.keepingState(of: optimizer, for: chunk) }
        let needsBuffers = cutsGradients || chunks.count > 1
        buffers = try chunksWithOptimizer.map { chunk throws(InputError) in
            try Vector(count: needsBuffers ? chunk.count : 0)
        }
    }

    /// Whether steps are plain SGD, x -= gamma g, which needs no optimizer.
    var hasNoOptimizer: Bool { optimizers.isEmpty }

    /// Moves x, the window of `chunk`, along `share` times the gradient. The gradient may cover just this chunk or the
    /// whole model.
    func descend(_ x: Vector, chunk: Int = 0, along gradient: Vector, _ stepSize: Float, share: Float = 1) {
        let offset = gradient.count == x.count ? 0 : chunks[chunk].lowerBound
        if hasNoOptimizer { return x.descend(stepSize * share, along: gradient, from: offset) }
        if x.count == 0 { return }
        var gradient = gradient
        if gradient.count != x.count {
            buffers[chunk].copy(from: gradient, at: offset)
            gradient = buffers[chunk]
        }
        optimizers[chunk].descend(x, along: gradient, stepSize, share: share, in: 0..<x.count)
    }
}
