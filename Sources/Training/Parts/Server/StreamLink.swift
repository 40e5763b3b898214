// Connects a worker to several servers, or keeps several gradients in flight. The worker's thread uses this code.

internal import Messaging

/// The link to several servers, or to one with several gradients in flight. It sends whole vectors.
final class StreamLink: ServerLink {
    private let communicator: Communicator
    /// The windows of each server, in the order in which all workers visit them.
    private var servers: [[(chunk: Int, window: Window)]]
    private let pipelined: Int
    private var readVersions: [UInt64]
    private var readSeconds: [Double]
    private var minibatch: UInt64 = 0
    private let inFlight: [Vector]
    /// The number of chunks that the last push has read.
    private var chunksRead = 0

    override init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ gradients: OutgoingGradients,
        over communicator: Communicator
    ) {
        self.communicator = communicator
        inFlight = gradients.inFlight
        pipelined = algorithm.layout.pipelined
        readVersions = Array(repeating: 0, count: worker.chunks.count)
        readSeconds = Array(repeating: 0, count: worker.chunks.count)
        servers = Array(repeating: [], count: algorithm.layout.servers)
        for (index, chunk) in worker.chunks.enumerated() {
            let window = communicator.window(.parameters(chunk: index), on: worker.owner(of: chunk))
            servers[chunk.server].append((index, window))
        }
        super.init(algorithm, worker, gradients, over: communicator)
    }

    /// Pulls the servers' chunks one right after the other.
    override func pull(beforePorts: Bool) throws {
        if chunksRead < readVersions.count {
            for parts in servers {
                try communicator.beginPull(parts.map(\.window)) { take(parts[$0].chunk, from: $1, version: $2) }
            }
            try communicator.awaitPulled()
        }
        chunksRead = 0
        if readVersions.count > 1 { worker.recordRead(readVersions) }
    }

    private func take(_ chunk: Int, from x: Vector, version: UInt64) {
        worker.x.copy(at: worker.chunks[chunk].range.lowerBound, from: x)
        readVersions[chunk] = version
        readSeconds[chunk] = communicator.lastReadSeconds
        chunksRead += 1
    }

    /// Pushes the parts of the gradient one right after the other. With several gradients in flight, the worker
    /// continues before they have arrived.
    override func push(below bound: UInt64) throws {
        if communicator.spansProcesses { return try sendParts() }
        var gradient = worker.gradient
        if pipelined > 1 {
            // Gradients in flight must not change, so each has a buffer of its own.
            gradient = inFlight[Int(minibatch) % pipelined]
            gradient.copy(from: worker.gradient)
        }
        for (server, parts) in servers.enumerated() {
            if server > 0 && pipelined == 1 { try communicator.awaitSendPort() }
            // Capture these values now. On a modelled clock, another rank's thread may apply the update, and it must
            // not use this worker's state.
            let schedule = worker.schedule
            let delayed = delayed
            let worker = worker
            let reader = readsAhead ? self : nil
            let optimizer = algorithm.optimizer
            try communicator.post(parts.map(\.window)) {
                [readVersions, readSeconds, minibatch, gradient] place, x, arrival in
                let chunk = parts[place].chunk
                let size = schedule.stepSize(ofUpdate: arrival.version)
                optimizer.descend(
                    x, chunk: chunk, along: gradient, delayed.size(size, tau: arrival.version - readVersions[chunk]))
                worker.recordUpdate(
                    chunk: chunk, minibatch: minibatch, read: readVersions[chunk], readSeconds: readSeconds[chunk],
                    t: arrival.version, seconds: arrival.seconds)
                reader?.take(chunk, from: x, version: arrival.version + 1)
            }
        }
        minibatch += 1
        try communicator.awaitPosted(atMost: (pipelined - 1) * servers.count)
    }

    /// Like `push`, for servers in other processes, which apply each part with their `ServerRule`.
    private func sendParts() throws {
        for (chunk, window) in servers.joined() {
            let worker = worker
            let minibatch = minibatch
            let readVersion = readVersions[chunk]
            window.send(worker.gradient, from: worker.chunks[chunk].range.lowerBound, read: readVersion) { receipt in
                guard let t = receipt?.t else { return }
                worker.recordUpdate(
                    chunk: chunk, minibatch: minibatch, read: readVersion, readSeconds: 0, t: t, seconds: 0)
            }
        }
        minibatch += 1
        try communicator.awaitPosted(atMost: (pipelined - 1) * readVersions.count)
    }

    /// Waits until all pushes have arrived. Even if a limit or a signal ends the run, an update that has reached one
    /// server must reach all.
    override func finish() throws { try communicator.awaitPosted(atMost: 0) }
}
