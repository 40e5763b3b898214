// Connects a worker to several servers, or keeps several gradients in flight. The worker's thread uses this code.

internal import Messaging

/// The link to several servers, or to one with several gradients in flight. It sends whole vectors.
final class StreamLink: ServerLink {
    /// Copies the chunks of the model to the worker, and remembers their versions and times.
    private final class Reader {
        private let worker: RankWorker
        private let communicator: Communicator
        private(set) var versions: [UInt64]
        private(set) var seconds: [Double]
        /// The number of chunks that the last push has read.
        var chunksRead = 0

        init(_ worker: RankWorker, over communicator: Communicator) {
            self.worker = worker
            self.communicator = communicator
            versions = Array(repeating: 0, count: worker.chunks.count)
            seconds = Array(repeating: 0, count: worker.chunks.count)
        }

        func take(_ chunk: Int, from x: Vector, version: UInt64) {
            worker.x.copy(at: worker.chunks[chunk].range.lowerBound, from: x)
            versions[chunk] = version
            seconds[chunk] = communicator.lastReadSeconds
            chunksRead += 1
        }
    }

    /// A gradient in flight, with all that its update needs to know. On a modelled clock, another rank's thread may
    /// apply the update, and it must not use the worker's state. The worker reuses this object after the update.
    private final class Flight {
        let gradient: Vector
        var minibatch: UInt64 = 0
        /// The version and the time at which each chunk was read.
        var reads: [(version: UInt64, seconds: Double)]

        init(gradient: Vector, chunks: Int) {
            self.gradient = gradient
            reads = Array(repeating: (0, 0), count: chunks)
        }
    }

    private let communicator: Communicator
    /// The windows of each server, in the order in which all workers visit them.
    private let servers: [[(chunk: Int, window: Window)]]
    /// The same windows, as one message for each server.
    private let streams: [WindowStream]
    /// The number of gradients that the worker may have in flight.
    private let pipelined: Int
    private let reader: Reader
    /// Each gradient that can be in flight, and its message to each server. They are made once, so that a step
    /// allocates nothing.
    private var flights: [(flight: Flight, pushes: [StreamPush])] = []
    private var minibatch: UInt64 = 0

    override init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ gradients: OutgoingGradients,
        over communicator: Communicator
    ) {
        self.communicator = communicator
        pipelined = algorithm.layout.pipelined
        reader = Reader(worker, over: communicator)
        var servers = [[(chunk: Int, window: Window)]](repeating: [], count: algorithm.layout.servers)
        for (index, chunk) in worker.chunks.enumerated() {
            let window = communicator.window(.parameters(chunk: index), on: worker.owner(of: chunk))
            servers[chunk.server].append((index, window))
        }
        self.servers = servers
        streams = servers.map { WindowStream($0.map(\.window)) }
        super.init(algorithm, worker, gradients, over: communicator)
        if communicator.spansProcesses { return }
        // Gradients in flight must not change, so each has a buffer of its own if the worker continues meanwhile.
        flights = (pipelined > 1 ? gradients.inFlight : [worker.gradient]).map { gradient in
            let flight = Flight(gradient: gradient, chunks: worker.chunks.count)
            return (flight, servers.indices.map { preparePush(of: flight, to: $0) })
        }
    }

    /// The message that applies a server's part of a gradient.
    private func preparePush(of flight: Flight, to server: Int) -> StreamPush {
        let chunks = servers[server].map(\.chunk)
        let schedule = worker.schedule
        let optimizer = algorithm.optimizer
        // In shared memory, the push also reads the chunk for the next gradient.
        let reader = readsAhead ? reader : nil
        return communicator.preparePush(to: streams[server]) { [worker, delayed] windowIndex, x, arrival in
            let chunk = chunks[windowIndex]
            let read = flight.reads[chunk]
            let tau = arrival.version - read.version
            let size = delayed.size(schedule.stepSize(ofUpdate: arrival.version), tau: tau)
            optimizer.descend(x, chunk: chunk, along: flight.gradient, size)
            worker.recordUpdate(
                chunk: chunk, minibatch: flight.minibatch, read: read.version, readSeconds: read.seconds,
                t: arrival.version, seconds: arrival.seconds)
            reader?.take(chunk, from: x, version: arrival.version + 1)
        }
    }

    /// Pulls the servers' chunks one right after the other, unless the last push has read them all.
    override func read(beforePorts: Bool) throws {
        if reader.chunksRead < reader.versions.count {
            for (windows, stream) in zip(servers, streams) {
                try communicator.beginPull(stream) { reader.take(windows[$0].chunk, from: $1, version: $2) }
            }
            try communicator.awaitPulled()
        }
        reader.chunksRead = 0
        if reader.versions.count > 1 { worker.recordRead(reader.versions) }
    }

    /// Pushes the parts of the gradient one right after the other. With several gradients in flight, the worker
    /// continues before they have arrived.
    override func push(below bound: UInt64) throws {
        if communicator.spansProcesses { return try sendParts() }
        let (flight, pushes) = flights[Int(minibatch) % pipelined]
        if pipelined > 1 { flight.gradient.copy(from: worker.gradient) }
        flight.minibatch = minibatch
        for chunk in flight.reads.indices { flight.reads[chunk] = (reader.versions[chunk], reader.seconds[chunk]) }
        for (server, push) in pushes.enumerated() {
            if server > 0 && pipelined == 1 { try communicator.awaitSendPort() }
            try communicator.post(push)
        }
        minibatch += 1
        // Leave room for one more gradient in the pipeline. Each gradient is one message per server.
        try communicator.awaitPosted(atMost: (pipelined - 1) * servers.count)
    }

    /// Like `push`, for servers in other processes, which apply each part with their `ServerRule`.
    private func sendParts() throws {
        for (chunk, window) in servers.joined() {
            let worker = worker
            let minibatch = minibatch
            let readVersion = reader.versions[chunk]
            window.send(worker.gradient, from: worker.chunks[chunk].range.lowerBound, read: readVersion) { receipt in
                guard let t = receipt?.t else { return }
                worker.recordUpdate(
                    chunk: chunk, minibatch: minibatch, read: readVersion, readSeconds: 0, t: t, seconds: 0)
            }
        }
        minibatch += 1
        try communicator.awaitPosted(atMost: (pipelined - 1) * reader.versions.count)
    }

    /// Waits until all pushes have arrived. Even if a limit or a signal ends the run, an update that has reached one
    /// server must reach all.
    override func finish() throws { try communicator.awaitPosted(atMost: 0) }
}
