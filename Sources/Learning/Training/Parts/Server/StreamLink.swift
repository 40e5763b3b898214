// Connects a worker to several servers, or keeps several gradients in flight. The worker's thread uses this code.

internal import Messaging

/// The link to several servers, or to one with several gradients in flight.
final class StreamLink: ServerLink {
    /// Reads the chunks of the model, and remembers their versions and times.
    private final class Reader {
        private let step: any ServerStep
        private let communicator: Communicator
        private(set) var versions: [UInt64]
        private(set) var seconds: [Double]
        /// The number of chunks that the last push has read.
        var chunksRead = 0

        init(_ step: any ServerStep, chunks: Int, over communicator: Communicator) {
            self.step = step
            self.communicator = communicator
            versions = Array(repeating: 0, count: chunks)
            seconds = Array(repeating: 0, count: chunks)
        }

        func take(_ chunk: Int, from x: Vector, version: UInt64) {
            step.read(x, chunk: chunk)
            versions[chunk] = version
            seconds[chunk] = communicator.lastReadSeconds
            chunksRead += 1
        }
    }

    /// A gradient in flight, with all that its update needs to know. On a modelled clock, another rank's thread may
    /// apply the update, and it must not use the worker's state. The worker reuses this object after the update.
    private final class Flight {
        var minibatch: UInt64 = 0
        /// The version and the time at which each chunk was read.
        var reads: [(version: UInt64, seconds: Double)]

        init(chunks: Int) { reads = Array(repeating: (0, 0), count: chunks) }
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
    /// The bytes of the current gradient's message to each server; nil for the server's whole part.
    private var messageBytes: [Int?]
    private var minibatch: UInt64 = 0

    override init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ step: any ServerStep,
        over communicator: Communicator
    ) {
        self.communicator = communicator
        pipelined = algorithm.layout.pipelined
        reader = Reader(step, chunks: worker.chunks.count, over: communicator)
        var servers = [[(chunk: Int, window: Window)]](repeating: [], count: algorithm.layout.servers)
        for (index, chunk) in worker.chunks.enumerated() {
            let window = communicator.window(.parameters(chunk: index), on: worker.owner(of: chunk))
            servers[chunk.server].append((index, window))
        }
        self.servers = servers
        streams = servers.map { WindowStream($0.map(\.window)) }
        messageBytes = servers.map { _ in nil }
        super.init(algorithm, worker, step, over: communicator)
        if communicator.spansProcesses { return }
        flights = (0..<pipelined).map { _ in
            let flight = Flight(chunks: worker.chunks.count)
            return (flight, servers.indices.map { preparePush(of: flight, to: $0) })
        }
    }

    /// The message that applies a server's part of a gradient.
    private func preparePush(of flight: Flight, to server: Int) -> StreamPush {
        let chunks = servers[server].map(\.chunk)
        let schedule = worker.schedule
        // In shared memory, the push also reads the chunk for the next gradient.
        let reader = readsAhead ? reader : nil
        return communicator.preparePush(to: streams[server]) { [worker, step, serverState] windowIndex, x, arrival in
            let chunk = chunks[windowIndex]
            let read = flight.reads[chunk]
            let update = ServerUpdate(
                chunk: chunk, stepSize: schedule.stepSize(ofUpdate: arrival.version),
                tau: arrival.version - read.version)
            step.apply(Int(flight.minibatch), to: x, serverState: serverState, update)
            worker.recordUpdate(
                chunk: chunk, minibatch: flight.minibatch, read: read.version, readSeconds: read.seconds,
                t: arrival.version, seconds: arrival.seconds)
            reader?.take(chunk, from: x, version: arrival.version + 1)
        }
    }

    /// Pulls the servers' chunks one right after the other, unless the last push has read them all.
    override func read(beforePorts: Bool) throws {
        step.prepareRead()
        for (server, windows) in servers.enumerated() {
            let firstChunk = windows[0].chunk
            messageBytes[server] = step.floatsToRead(in: firstChunk..<firstChunk + windows.count).map { 4 * $0 }
        }
        if reader.chunksRead < reader.versions.count {
            for (server, windows) in servers.enumerated() {
                try communicator.beginPull(streams[server], byteCount: messageBytes[server]) {
                    reader.take(windows[$0].chunk, from: $1, version: $2)
                }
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
        flight.minibatch = minibatch
        for chunk in flight.reads.indices { flight.reads[chunk] = (reader.versions[chunk], reader.seconds[chunk]) }
        for (server, push) in pushes.enumerated() {
            if server > 0 && pipelined == 1 { try communicator.awaitSendPort() }
            try communicator.post(push, byteCount: messageBytes[server])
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
