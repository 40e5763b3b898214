// Defines the order of a run's updates, and reads and writes the file that stores it. A replay needs only this file and
// the data.

internal import DataRows
public import Platform

/// The gradients that a server has applied during a run, in order. Each has its worker, minibatch, staleness and step
/// size. The rows of a worker's k-th minibatch follow from the seed.
///
/// The file is little-endian:
///
/// | bytes | holds |
/// | --- | --- |
/// | 16 | `relaxed order 2` and a newline |
/// | 8 | L, the length of the next part |
/// | L | facts about the run: lines `key=value`, in UTF-8 |
/// | 8 | G, the number of gradients: updates times gradients per update |
/// | 20 G | for each gradient: worker (4 bytes), minibatch (8), tau = t - D(t) (4), step size as a float32 (4) |
/// | 8 | a checksum of all bytes before it |
public struct RecordedOrder: Sendable, Equatable {
    /// One gradient, at its position in the order of application.
    public struct Update: Sendable, Equatable, BitwiseCopyable {
        /// The rank of the worker that computed the gradient.
        public let worker: UInt32
        /// k, for the worker's k-th minibatch, from 0. The order omits gradients that were dropped, and those that were
        /// in flight when the run ended.
        public let minibatch: UInt64
        /// The staleness t - D(t).
        public let tau: UInt32
        /// gamma_t, before `DelayedStep` adjusts it to the staleness.
        public let stepSize: Float
    }

    /// Facts about the run, in the order of the file.
    public let facts: [Fact]
    /// All gradients, in the order in which the server applied them.
    public let updates: [Update]
    /// The number of updates before each evaluation of the run.
    public let evaluations: [UInt64]

    /// One line `key=value` that describes the recorded run.
    public struct Fact: Sendable, Equatable {
        /// The text before the equals sign, which names the fact.
        public let key: String
        /// The text after the equals sign.
        public let value: String
    }

    private static let magic = "relaxed order 2\n"
    private static let updateBytes = 20
    /// The size of each of the numbers L, G and the checksum.
    private static let wordBytes = 8
    private static let evaluationsKey = "evaluations"
    /// The size limit for reading a file, enough for about 200 million updates. The log of such a run takes ten times
    /// as much memory.
    private static let mostBytes = 1 << 32
    /// A sanity limit for files, far above the number of workers that a run can have.
    private static let mostWorkers = 1 << 24
    private static let mostInFlight = 1_024

    init(facts: [Fact], updates: [Update], evaluations: [UInt64]) {
        self.facts = facts
        self.updates = updates
        self.evaluations = evaluations
    }

    // MARK: Writing

    /// The contents of the file.
    public var bytes: [UInt8] {
        var bytes = Array(Self.magic.utf8)
        func add(_ word: some FixedWidthInteger) {
            unsafe withUnsafeBytes(of: word.littleEndian) { unsafe bytes.append(contentsOf: $0) }
        }
        let lastFact = Fact(key: Self.evaluationsKey, value: evaluations.map { "\($0)" }.joined(separator: ","))
        let text = (facts + [lastFact]).map { "\($0.key)=\($0.value)\n" }.joined()
        add(UInt64(text.utf8.count))
        bytes.append(contentsOf: text.utf8)
        add(UInt64(updates.count))
        bytes.reserveCapacity(bytes.count + Self.updateBytes * updates.count + Self.wordBytes)
        for update in updates {
            add(update.worker)
            add(update.minibatch)
            add(update.tau)
            add(update.stepSize.bitPattern)
        }
        add(Self.checksum(bytes[...]))
        return bytes
    }

    /// Saves the order, and replaces any file at `path` atomically. Errors name the file by `option`.
    public func write(to path: String, option: String = "\(Setting.recordOrder)") throws {
        var file = try AtomicFile(replacing: path, option: option)
        try unsafe file.write(bytes.span.bytes)
        try file.commit()
    }

    private static func checksum(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        unsafe bytes.withUnsafeBytes { unsafe Checksum.of($0) }
    }

    // MARK: Reading

    /// Reads a file that `write` has written. Refuses files that were changed or truncated, and updates that no run can
    /// have made.
    public init(reading path: String, option: String = "\(Setting.replay)") throws(InputError) {
        let expected = "an unchanged file from \(Setting.recordOrder)"
        let place = "\(option) \(path)"
        let file = try InputFiles.contents(
            of: path, expected: expected, atMost: Self.mostBytes, beginning: Array(Self.magic.utf8)
        ).bytes[...]
        func refusal(_ found: String) -> InputError { InputError(at: place, found: found, expected: expected) }
        guard file.count >= Self.magic.utf8.count + 3 * Self.wordBytes else { throw refusal("\(file.count) bytes") }
        let checked = file.dropLast(Self.wordBytes)
        guard Self.littleEndian(file.suffix(Self.wordBytes)) == Self.checksum(checked) else {
            throw refusal("a wrong checksum")
        }
        var rest = checked.dropFirst(Self.magic.utf8.count)
        func take(_ count: UInt64) throws(InputError) -> ArraySlice<UInt8> {
            guard count <= UInt64(rest.count) else { throw refusal("\(rest.count) bytes where \(count) should follow") }
            defer { rest = rest.dropFirst(Int(count)) }
            return rest.prefix(Int(count))
        }
        let factBytes = Self.littleEndian(try take(UInt64(Self.wordBytes)))
        var facts = Self.decodeFacts(try take(factBytes))
        guard let last = facts.popLast(), last.key == Self.evaluationsKey else { throw refusal("no evaluations") }
        let count = Self.littleEndian(try take(UInt64(Self.wordBytes)))
        guard UInt64(rest.count / Self.updateBytes) == count, rest.count.isMultiple(of: Self.updateBytes) else {
            throw refusal("\(rest.count) bytes for \(count) updates")
        }
        let updates = Self.decodeUpdates(rest)
        guard let evaluations = Self.decodeEvaluations(last.value) else {
            throw refusal("evaluations \(TextLines.shown(last.value))")
        }
        self.init(facts: facts, updates: updates, evaluations: evaluations)
        if let found = inconsistency { throw refusal(found) }
    }

    private static func littleEndian(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }

    private static func decodeFacts(_ bytes: ArraySlice<UInt8>) -> [Fact] {
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        return lines.map { line in
            let halves = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            return Fact(key: halves[0], value: halves.count > 1 ? halves[1] : "")
        }
    }

    private static func decodeUpdates(_ bytes: ArraySlice<UInt8>) -> [Update] {
        stride(from: bytes.startIndex, to: bytes.endIndex, by: updateBytes).map { (start: Int) -> Update in
            func uint64(at offset: Int) -> UInt64 { littleEndian(bytes[(start + offset)...].prefix(8)) }
            func uint32(at offset: Int) -> UInt32 { UInt32(littleEndian(bytes[(start + offset)...].prefix(4))) }
            return Update(
                worker: uint32(at: 0), minibatch: uint64(at: 4), tau: uint32(at: 12),
                stepSize: Float(bitPattern: uint32(at: 16)))
        }
    }

    /// Nil unless `text` has the form that `write` produces: numbers without signs, leading zeros or extra commas.
    private static func decodeEvaluations(_ text: String) -> [UInt64]? {
        let words = text.isEmpty ? [] : text.split(separator: ",", omittingEmptySubsequences: false)
        let evaluations = words.compactMap { UInt64($0) }
        let rewritten = evaluations.map { "\($0)" }.joined(separator: ",")
        return !evaluations.isEmpty && rewritten == text ? evaluations : nil
    }

    /// Describes the first entry that no real run could have produced; nil if all are consistent.
    private var inconsistency: String? {
        func number(_ key: String, _ range: ClosedRange<Int>) -> Int? {
            value(key).flatMap { Int($0) }.flatMap { range.contains($0) ? $0 : nil }
        }
        guard let workers = number("workers", 1...Self.mostWorkers) else { return "no valid worker count" }
        guard let group = number(Self.groupKey, 1...Self.mostWorkers) else { return "no valid gradient count" }
        guard let inFlight = number(Self.underWayKey, 1...Self.mostInFlight) else { return "no valid count in flight" }
        guard updates.count.isMultiple(of: group) else { return "\(updates.count) gradients with \(group) per update" }
        // Evaluations are in order, and none comes after the last update.
        guard evaluations == evaluations.sorted(), (evaluations.last ?? 0) <= UInt64(updates.count / group) else {
            return "evaluations out of order"
        }
        return firstImpossibleUpdate(workers: workers, gradientsPerUpdate: group, inFlight: inFlight)
    }

    /// Describes the first update that its worker cannot have made. Version t is the model after t updates.
    private func firstImpossibleUpdate(workers: Int, gradientsPerUpdate: Int, inFlight: Int) -> String? {
        var nextMinibatches = [UInt64](repeating: 0, count: workers)
        /// For each worker, the versions that its latest updates produced, one per gradient that can be in flight. The
        /// worker cannot have read a version older than the first entry.
        var producedVersions = [Int: [Int]]()
        for (position, update) in updates.enumerated() {
            let worker = Int(update.worker)
            let t = position / gradientsPerUpdate
            if worker >= workers { return "update \(t) by worker \(worker) of \(workers)" }
            if update.minibatch < nextMinibatches[worker] || update.minibatch == .max {
                return "update \(t) with a minibatch that worker \(worker) had used before"
            }
            nextMinibatches[worker] = update.minibatch + 1
            let readVersion = t - Int(update.tau)
            var versions = producedVersions[worker] ?? []
            let oldestReadable = versions.count == inFlight ? versions.removeFirst() : 0
            // All gradients of an update are computed at the same version.
            if readVersion < oldestReadable || (gradientsPerUpdate > 1 && update.tau != 0) {
                return "update \(t) with a version that worker \(worker) cannot have read"
            }
            if !update.stepSize.isFinite { return "update \(t) with step size \(update.stepSize)" }
            versions.append(gradientsPerUpdate > 1 ? t : t + 1)
            producedVersions[worker] = versions
        }
        return nil
    }

    static let groupKey = "gradientsPerUpdate"
    /// The key of the number of gradients that a worker may have in flight.
    static let underWayKey = "underWay"
    /// The number of gradients per update.
    var group: Int { value(Self.groupKey).flatMap { Int($0) } ?? 1 }
}

extension RecordedOrder {
    static let rowsPerBlockKey = "rowsPerBlock"
    static let processesKey = "hasProcesses"

    /// Whether the recorded run divided its rows in whole blocks. Released versions did that however few rows there
    /// were, and a replay must give each worker the same rows.
    var keepsWholeBlocks: Bool { value(Self.rowsPerBlockKey) == nil }

    func value(_ key: String) -> String? { facts.first { $0.key == key }?.value }
}
