// Defines how asgd splits the model among several servers, and how workers visit them. The coordinator's thread uses
// these plain values.

internal import DataRows
internal import Platform
internal import SwitchModel

/// The settings with which asgd goes beyond section 4.1 of the book: several servers, pipelined pushes, and updates
/// that are not atomic.
struct ModelServers: Sendable {
    static let settings = [
        SettingFacts(
            "servers", default: "1", "number of servers; each has a chunk of the model, a counter and a lock"),
        SettingFacts(
            "split", default: nil, "relative sizes of the servers' chunks, such as `4:2:1:1`. Default: equal"),
        SettingFacts(
            "pipelined", default: "1",
            "gradients that a worker may have in flight; above 1, it does not wait for its pushes"),
        SettingFacts(
            "atomic", default: "yes", "with `no`, workers read and update the model piece by piece"),
        SettingFacts("pieces", default: nil, "with `atomic=no`: pieces of each server's chunk. Default: 8"),
        SettingFacts(
            "lock", default: "fifo",
            "order in which waiting workers get the server: `fifo` (as they asked), `mutex` (the fastest first) or "
                + "`delegate` (in turn, through one worker). `train` takes `delegate` where it is faster"),
    ]

    let servers: Int
    /// The relative size of each server's chunk.
    private let split: [Int]
    /// The number of gradients that a worker may have in flight.
    let pipelined: Int
    /// The number of pieces of each server's chunk; 1 if updates are atomic.
    let pieces: Int
    private(set) var lock = ServerLock.fifo
    /// The requests of the workers, if they delegate their updates.
    private(set) var board: RequestBoard?

    /// One server with atomic updates, and no pipelining.
    init() {
        servers = 1
        split = [1]
        pipelined = 1
        pieces = 1
    }

    init(_ settings: inout NamedSettings) throws(InputError) {
        let place = settings.place
        let splitText = settings.take("split")
        let shares = try splitText.map { text throws(InputError) in try Self.parseSplit(text, at: place) }
        servers = try settings.integer("servers", default: 1, in: 1...1_024)
        if let splitText, let shares, shares.count != servers {
            throw InputError(
                at: place, found: "split=\(splitText) for \(servers) servers", expected: "one number for each server")
        }
        split = shares ?? Array(repeating: 1, count: servers)
        pipelined = try settings.integer("pipelined", default: 1, in: 1...1_024)
        pieces = try Self.readPieces(&settings)
        lock = try settings.choice("lock", ServerLock.self)
    }

    private static func parseSplit(_ text: String, at place: String) throws(InputError) -> [Int] {
        let fields = text.split(separator: ":", omittingEmptySubsequences: false)
        let shares = fields.compactMap { Int($0) }.filter { (1...1_000_000).contains($0) }
        if shares.count == fields.count { return shares }
        throw InputError(at: place, found: "split=\(text)", expected: "whole numbers from 1, such as split=4:2:1:1")
    }

    /// Reads the settings `atomic` and `pieces`. Returns 1 for atomic updates.
    private static func readPieces(_ settings: inout NamedSettings) throws(InputError) -> Int {
        enum Answer: String, CaseIterable { case yes, no }
        let isAtomic = try settings.choice("atomic", Answer.self) == .yes
        guard let text = settings.take("pieces") else { return isAtomic ? 1 : 8 }
        if isAtomic {
            throw InputError(
                at: settings.place, found: "pieces=\(text) without atomic=no", expected: "both settings together")
        }
        guard let count = Int(text), (2...1_024).contains(count) else {
            throw InputError(at: settings.place, found: "pieces=\(text)", expected: "pieces from 2 to 1024")
        }
        return count
    }

    /// The same servers with the lock that suits the run.
    func locked(for run: RunPlan, at place: String) throws(InputError) -> ModelServers {
        var servers = self
        servers.lock = try run.lock(of: self, at: place)
        if servers.lock == .delegate, run.workers > 1, let problem = run.capabilities.linear {
            servers.board = try DelegatedRowLock.board(workers: run.workers, longestRow: problem.train.longestRow)
        }
        return servers
    }

    /// Whether this is the asgd of section 4.1 of the book: one server, atomic updates, and no pipelining.
    var isSingleWindow: Bool { servers == 1 && pipelined == 1 && pieces == 1 }

    /// The number of windows, the vectors that servers expose to workers: one for each piece.
    var windowCount: Int { servers * pieces }

    /// The range of parameters of each window, server by server.
    func chunks(parameters: Int) -> [ModelChunk] {
        let totalShares = split.reduce(0, +)
        var chunks: [ModelChunk] = []
        var sharesSoFar = 0
        var begin = 0
        for (server, share) in split.enumerated() {
            sharesSoFar += share
            // parameters * sharesSoFar / totalShares, without overflow.
            let end = totalShares.dividingFullWidth(parameters.multipliedFullWidth(by: sharesSoFar)).quotient
            let count = end - begin
            for piece in 0..<pieces {
                let pieceBegin = begin + count * piece / pieces
                let pieceEnd = begin + count * (piece + 1) / pieces
                chunks.append(ModelChunk(server: server, range: pieceBegin..<pieceEnd))
            }
            begin = end
        }
        return chunks
    }

    /// The megabytes that a worker exchanges with each server.
    func loads(parameters: Int) -> ServerLoads {
        var bytes = [Int](repeating: 0, count: servers)
        for chunk in chunks(parameters: parameters) { bytes[chunk.server] += 4 * chunk.range.count }
        return ServerLoads(megabytes: bytes.map { Double($0) / 1e6 }, pipelined: pipelined)
    }
}
