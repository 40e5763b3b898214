// Defines the options of the clock of a run.

public import Collectives
internal import Measurement
public import Messaging
public import Platform
internal import SwitchModel

/// The clock of a run, and the times that a modelled clock charges.
public struct ClockOptions: Sendable {
    /// How time passes in the run. Default: `native`, which is real time without a modelled network.
    public var kind: FabricClock = .native
    /// Seconds that a worker takes for one minibatch. With nil, a modelled clock measures them on this machine before
    /// the run. On the native clock, a busy loop pads each gradient to this time.
    public var computeSeconds: Double?
    /// Whether `computeSeconds` was measured by an earlier run.
    public var computeWasMeasured = false
    /// Which workers are slow. The native clock ignores straggler models that would speed a computation up.
    public var straggler: Straggler = .none
    /// Whether unsupported padding, stragglers or timelines cause an error. Otherwise they are ignored.
    package var isStrict = false
    /// The time that a modelled clock charges for encoding and decoding.
    public var codecTime: CodecTime = .declared
    /// The seconds that a modelled clock charges for fetching the model and a minibatch (Figures 2.1 to 2.3 of the
    /// book).
    public var fetchSeconds = 0.0
    /// The seconds that a modelled clock charges for updating all parameters.
    public var updateSeconds = 0.0
    /// The clock charges messages and their coding as if the model had this many parameters; nil for the actual number.
    public private(set) var pricedParameters: Int?
    /// The factor on the time that a byte takes on the network and in a codec; `scaleMessages` changes it.
    private(set) var messageScale = 1.0
    /// The processes among which the ranks are divided; nil if all ranks run in this process. With several processes,
    /// `kind` must be native.
    package var processes: RankLayout?

    /// Whether ranks share no memory: on a modelled clock, and across processes.
    var sendsMessages: Bool { kind.isModel || processes != nil }
    /// Whether this process evaluates the model. Of several processes, only process 0 does.
    var evaluatesHere: Bool { processes?.group.isLeader ?? true }
    /// The number of evaluation threads to start if the caller supplies none. In virtual time the result is nil, which
    /// means one per core, because the workers need no threads of their own.
    func evaluators(workers: Int) -> Int? { kind.isVirtual ? nil : workers }
    /// The value of `--clock`.
    var name: String { processes == nil ? kind.name : "mpi" }

    /// `computeSeconds`, unless it depends on the machine.
    var givenComputeSeconds: Double? { computeWasMeasured ? nil : computeSeconds }

    /// The time to which real threads pad each gradient; nil if they do not.
    package var paddedSeconds: Double? { sendsMessages || computeSeconds == 0 ? nil : computeSeconds }

    /// Creates the options of a run on the native clock.
    public init() {}

    /// Lets real threads compute at full speed. This suits runs that only need their loss.
    package mutating func removePadding() { if !sendsMessages { computeSeconds = nil } }

    /// Makes the clock charge messages and their coding as if the model had `priced` floats instead of `parameters`.
    /// The time for message headers is scaled, too.
    ///
    /// Can be called once, and only with a modelled clock.
    public mutating func price(_ parameters: Int, as priced: Int) throws(InputError) {
        guard kind.isModel, pricedParameters == nil, (1...1_000_000_000_000).contains(priced) else {
            throw InputError(
                at: .asParameters, found: "\(priced) with \(Setting.clock) \(kind.name)",
                expected: "1 to 1e12, with \(Setting.clock) virtual or wall")
        }
        pricedParameters = priced
        try scaleMessages(by: Double(priced) / Double(parameters))
    }

    /// Makes a byte take `factor` times as long to send, to encode and to decode on a modelled clock.
    package mutating func scaleMessages(by factor: Double) throws(InputError) {
        guard let scaled = try kind.cost?.scalingTransfers(by: factor) else { return }
        messageScale *= factor
        kind = kind.isVirtual ? .virtual(scaled) : .wall(scaled)
        if case .perMegabyte(let seconds) = codecTime { codecTime = .perMegabyte(seconds: seconds * factor) }
    }

    /// The upper limit, in seconds, for a computation, a latency, and the time to transfer or encode a megabyte. With
    /// longer times, sums would lose precision.
    public static let longestSeconds = 1e9

    /// Throws if a time is longer than `longestSeconds`.
    func checkTimes() throws(InputError) {
        let cost = kind.cost?.slowest
        let coding: Double = if case .perMegabyte(let seconds) = codecTime { seconds } else { 0 }
        let times: [(Setting, Double)] = [
            (.compute, computeSeconds ?? 0), (.latency, cost?.latencySeconds ?? 0),
            (.transferPerMb, cost?.secondsPerMegabyte ?? 0), (.codecTime, coding), (.fetchTime, fetchSeconds),
            (.updateTime, updateSeconds),
        ]
        for (setting, seconds) in times where !(0...Self.longestSeconds).contains(seconds) {
            throw InputError(at: setting, found: "\(seconds)", expected: "seconds, 0 to 1e9")
        }
    }
}

extension FabricClock {
    /// `native`, `wall` or `virtual`.
    var name: String {
        switch self {
        case .native: "native"
        case .wall: "wall"
        case .virtual: "virtual"
        }
    }
}

// MARK: Declared settings

extension ClockOptions {
    static let declared: [DeclaredSetting] = [
        DeclaredSetting(.clock, .course, text: \.clock.name),
        DeclaredSetting(.ranksPerProcess, .course, count: \.clock.processes?.ranksPerProcess),
        DeclaredSetting(.compute, .course, number: \.clock.computeSeconds),
        DeclaredSetting(.fetchTime, .course, off: 0, number: \.clock.fetchSeconds).limited(isForAll: true),
        DeclaredSetting(.updateTime, .course, off: 0, number: \.clock.updateSeconds).limited(isForAll: true),
        DeclaredSetting(.asParameters, .course, count: \.clock.pricedParameters),
        DeclaredSetting(.straggler, .course, value: \.clock.canonicalStraggler),
        DeclaredSetting(.codecTime, .course, text: \.clock.canonicalCodecTime)
            .limited(to: [.codec, .denseMessages], isForAll: false),
        DeclaredSetting(.ports, .course, text: \.clock.kind.cost?.ports.rawValue),
        DeclaredSetting(.network, .course, value: \.clock.canonicalNetwork),
        DeclaredSetting(.latency, .course, number: \.clock.uniformCost?.latencySeconds),
        DeclaredSetting(.transferPerMb, .course, number: \.clock.givenSecondsPerMegabyte),
    ]

    /// The network's cost, unless a file gives its links.
    private var uniformCost: NetworkCost? { kind.cost?.links == nil ? kind.cost : nil }
    /// The transfer time as the user gave it, before `scaleMessages`.
    private var givenSecondsPerMegabyte: Double? { uniformCost.map { $0.secondsPerMegabyte / messageScale } }

    private var canonicalNetwork: DeclaredSetting.Value? {
        guard let links = kind.cost?.links else { return nil }
        let checksum = RunIdentity.checksum(of: Array(links.lines.joined(separator: "\n").utf8))
        return DeclaredSetting.Value(text: RunIdentity.file, checksums: [checksum])
    }

    private var canonicalStraggler: DeclaredSetting.Value? {
        if straggler == .none { return nil }
        guard case .trace(let trace) = straggler else { return DeclaredSetting.Value(list: straggler.text) }
        // Each list of times is preceded by its length, so that the checksum also covers where the lists end.
        let checksum = RunIdentity.checksum(of: trace.seconds.flatMap { [Double($0.count)] + $0 })
        return DeclaredSetting.Value(text: "trace:" + RunIdentity.file, checksums: [checksum])
    }

    private var canonicalCodecTime: String? { canonical(codecTime) }

    /// The value of a time in an identity; nil if coding is free, or if its time depends on the codec.
    func canonical(_ time: CodecTime) -> String? {
        switch time {
        case .none, .declared: nil
        case .measured: "measured"
        case .perMegabyte(let seconds): RunIdentity.number(seconds / messageScale)
        }
    }
}
