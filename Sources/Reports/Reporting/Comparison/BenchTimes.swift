// Reads the times in a record of `relaxed bench`, in one form for codecs, collectives and mailboxes.

/// The timed operations of one run of a benchmark, and the circumstances of the run.
struct BenchTimes: Decodable, Sendable {
    /// One operation at one size.
    struct Timing: Sendable {
        let subject: BenchSubject
        /// The median time. It is above 0.
        let seconds: Double
        let minimumSeconds: Double?
        /// The median of each round; empty if the record has no rounds.
        let roundSeconds: [Double]
        /// The rate of memcpy, measured next to the operation.
        let copyBytesPerSecond: Double?
        /// The version of the loop that timed it.
        let method: Int
        /// The bytes of the messages, and the codec's relative squared error with its standard error.
        var messageBytes: Double?
        var error: (value: Double, standardError: Double)?
    }

    /// The timings in the order of the record, except that all decoding times come after all encoding times.
    let timings: [Timing]
    let clock: String
    /// Two reference times that hardly depend on our code: a cache line transfer, and a round trip of 8 bytes.
    let cacheLineSeconds: Double?
    let pingPongSeconds: Double?
    /// The settings on which times depend, by name. All records have the same names in the same order.
    let settings: [(name: String, value: String?)]
    /// The given options, by name; nil if the record has no such list.
    private let options: [String: String]?

    /// The number of leading `settings` that describe the machine and its CPUs.
    private static let machineSettingCount = 5

    private struct Record: Decodable {
        struct Place: Decodable { let policy: String? }
        struct Cost: Decodable {
            let latencySeconds, secondsPerMegabyte: Double?
            let ports: String?
            let links: [String]?
        }
        let rows: [Row]
        let machine: RunEnvironment.Machine?
        let toolchain: RunEnvironment.Toolchain?
        let placement: Place?
        let cost: Cost?
        let options: [String: String]?
        let clock, input, straggler: String?
        let computeSeconds, cacheLineSeconds, pingPongSeconds: Double?
    }

    private struct Row: Decodable {
        struct Times: Decodable { let p50Seconds, minimumSeconds: Double? }
        let algorithm, codec, mailbox, tensor, distance: String?
        let workers, timingMethod: Int?
        let bitsPerSecond, latencySeconds: Double?
        let bytes: Int
        let seconds, encodeSeconds, decodeSeconds: Times?
        let roundSeconds, encodeRoundSeconds, decodeRoundSeconds: [Double]?
        let copyBytesPerSecond, encodeBytesPerSecond, decodeBytesPerSecond: Double?
        let encodedBytes, sentBytes: Double?
        let relativeSquaredError, relativeSquaredErrorStandardError, resultRelativeSquaredError: Double?

        /// The timing of one operation of this row; nil if the row has none. If `times` is missing, the time is derived
        /// from `rate`.
        func timing(_ operation: String?, _ times: Times?, rate: Double? = nil, rounds: [Double]?) -> Timing? {
            guard let seconds = times?.p50Seconds ?? rate.map({ Double(bytes) / $0 }), Self.isUsable(seconds)
            else { return nil }
            // A codec runs on one worker by default, so that count is not part of its subject.
            let subject = BenchSubject(
                algorithm: algorithm, mailbox: mailbox, codec: codec, operation: operation, tensor: tensor,
                workers: operation != nil && workers == 1 ? nil : workers, distance: distance,
                bitsPerSecond: bitsPerSecond, latencySeconds: latencySeconds, bytes: bytes)
            var timing = Timing(
                subject: subject, seconds: seconds, minimumSeconds: Self.usable(times?.minimumSeconds),
                roundSeconds: (rounds ?? []).filter(Self.isUsable),
                copyBytesPerSecond: Self.usable(copyBytesPerSecond), method: timingMethod ?? 1)
            // A codec's two timings have the same messages.
            guard operation != "decode" else { return timing }
            timing.messageBytes = encodedBytes ?? sentBytes
            timing.error = (relativeSquaredError ?? resultRelativeSquaredError).map {
                ($0, relativeSquaredErrorStandardError ?? 0)
            }
            return timing
        }

        /// Whether the value is in a range where ratios and their logarithms stay finite.
        private static func isUsable(_ value: Double) -> Bool { (1e-100...1e100).contains(value) }
        static func usable(_ value: Double?) -> Double? { value.flatMap { isUsable($0) ? $0 : nil } }
    }

    init(from decoder: any Decoder) throws {
        let record = try Record(from: decoder)
        timings =
            record.rows.compactMap { $0.timing(nil, $0.seconds, rounds: $0.roundSeconds) }
            + record.rows.compactMap {
                $0.timing("encode", $0.encodeSeconds, rate: $0.encodeBytesPerSecond, rounds: $0.encodeRoundSeconds)
            }
            + record.rows.compactMap {
                $0.timing("decode", $0.decodeSeconds, rate: $0.decodeBytesPerSecond, rounds: $0.decodeRoundSeconds)
            }
        clock = record.clock ?? "native"
        cacheLineSeconds = Row.usable(record.cacheLineSeconds)
        pingPongSeconds = Row.usable(record.pingPongSeconds)
        options = record.options
        settings = [
            ("processor", record.machine?.processor), ("placement", record.placement?.policy),
            ("number of CPUs", record.machine.map { "\($0.onlineCPUs)" }),
            // Rounded to the nearest GiB, because the memory that a kernel reports varies a little between two starts.
            ("memory", record.machine.map { "\(($0.memoryBytes / (1 << 29) + 1) / 2) GiB" }),
            ("kernel", record.machine?.kernel),
            ("build", record.toolchain.map { $0.debug ? "debug" : "release" }), ("input", record.input),
            ("latency", record.cost?.latencySeconds.map(Quantity.seconds)),
            ("time per megabyte", record.cost?.secondsPerMegabyte.map(Quantity.seconds)),
            ("ports", record.cost?.ports), ("computation", record.computeSeconds.map(Quantity.seconds)),
            ("straggler", record.straggler), ("links", record.cost?.links?.joined(separator: "; ")),
        ]
    }

    /// Options that a comparison shows in another way: they choose the rows, or `settings` has their values.
    private static let shownOptions: Set<String> = [
        "algorithm", "codec", "mailbox", "tensors", "workers", "b", "e", "f", "clock", "placement", "input", "latency",
        "bandwidth", "transfer-per-mb", "ports", "compute", "straggler",
    ]

    /// Words for the options whose names are single letters.
    private static let spelledOut = ["n": "timed iterations", "w": "warm-up iterations", "c": "check of results"]

    /// The settings and all other options in which `later` differs, such as `placement: compact, then scatter`.
    func differences(to later: BenchTimes) -> [String] {
        let ofSettings = zip(settings, later.settings).filter { $0.value != $1.value }.map {
            "\($0.name): \($0.value ?? "none"), then \($1.value ?? "none")"
        }
        guard let old = options, let new = later.options else { return ofSettings }
        // A flag that was given has an empty value.
        func text(_ value: String?) -> String { value == "" ? "yes" : value ?? "default" }
        let names = Set(old.keys).union(new.keys).subtracting(Self.shownOptions).filter { old[$0] != new[$0] }
        return ofSettings
            + names.sorted().map { "\(Self.spelledOut[$0] ?? $0): \(text(old[$0])), then \(text(new[$0]))" }
    }

    /// The settings and options that the rows do not show, such as `latency 50 us`, apart from those of the machine.
    var circumstances: [String] {
        let usual = ["build": "release", "ports": "occupied", "computation": Quantity.seconds(0)]
        let placement = settings[1]  // the only one of the machine's settings that is listed
        let listed = [placement] + settings.dropFirst(Self.machineSettingCount)
        let unusual = listed.compactMap { name, value -> String? in
            let isIrrelevant = name == "placement" && clock == "virtual"
            guard let value, value != usual[name], !isIrrelevant else { return nil }
            return "\(name) \(value)"
        }
        let others = (options ?? [:]).filter { !Self.shownOptions.contains($0.key) }.sorted { $0.key < $1.key }
        return unusual + others.map { [Self.spelledOut[$0] ?? $0, $1].filter { !$0.isEmpty }.joined(separator: " ") }
    }

    func usesSameCPUs(as other: BenchTimes) -> Bool {
        zip(settings, other.settings).prefix(Self.machineSettingCount).allSatisfy { $0.value == $1.value }
    }
}

/// Identifies what a benchmark row measured. Rows of two records are compared if their subjects are equal.
package struct BenchSubject: Codable, Hashable, Sendable {
    let algorithm: String?
    let mailbox: String?
    let codec: String?
    /// `encode` or `decode`, if the row times a codec without a collective.
    let operation: String?
    let tensor: String?
    let workers: Int?
    let distance: String?
    let bitsPerSecond, latencySeconds: Double?
    package let bytes: Int

    /// The subject as text, without the size. Example: `ring-allreduce, N = 4`.
    package var name: String { [series, tensor].compactMap(\.self).joined(separator: ", ") }

    var nameAndSize: String { "\(name) at \(Quantity.bytes(bytes))" }

    /// The name without the tensor.
    var series: String {
        [operation, algorithm, mailbox, codec].compactMap(\.self).joined(separator: " ")
            + (workers.map { ", N = \($0)" } ?? "") + (distance.map { ", " + $0 } ?? "")
            + (bitsPerSecond.map { ", " + Quantity.bitRate($0) } ?? "")
            + (latencySeconds.map { ", " + Quantity.seconds($0) } ?? "")
    }
}
