// Defines what a worker reads from its servers and sends to them. The worker's thread uses this code, but on the wall
// clock another rank's thread may run `apply`.

internal import Messaging
internal import Platform

/// What a server knows about an update.
struct ServerUpdate {
    /// The chunk of the model that it changes.
    var chunk = 0
    /// The scheduled step size, which does not depend on tau yet.
    let stepSize: Float
    let tau: UInt64
}

/// A worker's gradients, dense or sparse. Links decide when to make these calls, and under which lock.
///
/// Gradients are numbered from 0, in the order in which they are computed.
protocol ServerStep: AnyObject {
    /// Prepares to read the model for the next gradient. A second call changes nothing.
    func prepareRead()
    /// The floats of some chunks that the next gradient reads; nil if a message counts as these whole chunks.
    func floatsToRead(in chunks: Range<Int>) -> Int?
    /// Reads a chunk of the model for the next gradient. The caller holds the chunk's lock.
    func read(_ x: Vector, chunk: Int)
    /// Computes that gradient, outside every lock.
    func computeGradient(_ worker: RankWorker) throws
    /// Lets the algorithm apply a gradient that is in flight. The caller holds the chunk's lock.
    func apply(_ number: Int, to x: Vector, serverState: Vector, _ update: ServerUpdate)
    /// Compares the newest gradient with that of the same rows at the current model `x`.
    func compareGradients(of worker: RankWorker, at x: Vector, _ probe: GradientProbe)
}

/// Copies the whole model to the worker's x, and sends the worker's dense gradient.
final class DenseServerStep: ServerStep {
    private let algorithm: any GradientServerAlgorithm
    private let chunks: [ModelChunk]
    /// The worker's x and gradient. Fetching them in each step would change reference counts.
    private let model, gradient: Vector
    /// Gradients in flight must not change, so each has a buffer of its own if the worker continues meanwhile.
    private let inFlight: [Vector]
    private var computed = 0

    init(_ algorithm: any GradientServerAlgorithm, _ worker: RankWorker) throws(InputError) {
        self.algorithm = algorithm
        chunks = worker.chunks
        model = worker.x
        gradient = worker.gradient
        let pipelined = algorithm.layout.pipelined
        // A message to another process is a copy already.
        inFlight = try worker.makeVectors(
            pipelined > 1 && algorithm.plan.options.clock.processes == nil ? pipelined : 0)
    }

    func prepareRead() {}
    func floatsToRead(in chunks: Range<Int>) -> Int? { nil }
    func read(_ x: Vector, chunk: Int) { model.copy(at: chunks[chunk].range.lowerBound, from: x) }

    func computeGradient(_ worker: RankWorker) throws {
        try worker.computeGradient()
        if !inFlight.isEmpty { inFlight[computed % inFlight.count].copy(from: gradient) }
        computed += 1
    }

    func apply(_ number: Int, to x: Vector, serverState: Vector, _ update: ServerUpdate) {
        let sent = inFlight.isEmpty ? gradient : inFlight[number % inFlight.count]
        algorithm.apply(sent, of: model, to: x, serverState: serverState, update)
    }

    func compareGradients(of worker: RankWorker, at x: Vector, _ probe: GradientProbe) {
        unsafe worker.sampler.chosen.withUnsafeBufferPointer {
            unsafe probe.compare($0, read: model.floats.baseAddress!, write: x.floats.baseAddress!)
        }
    }
}
