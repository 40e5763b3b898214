// Former names of public symbols. Programs written against earlier versions use them.

internal import Graphs
public import Measurement
public import Messaging
internal import Platform

extension RankWorker {
    @available(*, deprecated, renamed: "buffers")
    public var kept: [Vector] {
        get { buffers }
        set { buffers = newValue }
    }

    @available(*, deprecated, renamed: "state")
    public var mass: Double? {
        get { state as? Double }
        set { state = newValue }
    }
}

extension RunRecord {
    @available(*, deprecated, message: "use figures[\"layout\"]") public var layout: Layout? {
        get { figures["layout"] }
        set { figures["layout"] = newValue }
    }
    @available(*, deprecated, message: "use figures[\"batches\"]") public var batches: Batches? {
        get { figures["batches"] }
        set { figures["batches"] = newValue }
    }
    @available(*, deprecated, message: "use figures[\"lowPrecision\"]") public var lowPrecision: LowPrecision? {
        get { figures["lowPrecision"] }
        set { figures["lowPrecision"] = newValue }
    }
}

extension ADPSGD {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension ChocoSGD {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension D2 {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension DCDPSGD {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension DSGD {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension DeepSqueeze {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension ECDPSGD {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension ExactDiffusion {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension GradientTracking {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension Moniqua {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension PushSum {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension QuasiGlobalMomentum {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension RelaySum {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension DiLoCo {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension LocalSGD {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension SlowMomentum {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension DelayCompensatedASGD {
    @available(*, deprecated, renamed: "serverStateCount") public var floatsAside: Int { serverStateCount }
}
extension RennalaSGD {
    @available(*, deprecated, renamed: "serverStateCount") public var floatsAside: Int { serverStateCount }
}

extension CompressedNeighbours {
    @available(*, deprecated, message: "`prepare` and `RankWorker.allocate` count what they allocate")
    public func memoryBytes(rank: Int, vectors: Int, replicas: Bool = false) -> Int {
        let copies = replicas ? graph.graph.sources(of: rank, round: 0).count : 0
        return (vectors + copies).multiplied(by: Vector.byteCount(of: elements))
    }
}
extension CompressedNeighbours {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}
extension PeriodicAverage {
    @available(*, deprecated, renamed: "stopLatency") public var lead: UInt64? { stopLatency }
}

extension StepRule {
    /// Whether steps follow Adam. Setting it replaces the optimizer.
    @available(*, deprecated, message: "Use optimizer.") public var usesAdam: Bool {
        get { optimizer.facts.name == AdamMoments.adam.facts.name }
        set { if newValue != usesAdam { optimizer = newValue ? OptimizerConfiguration(AdamMoments.adam) : .sgd } }
    }
}

extension AlgorithmOption: RawRepresentable {}

extension TrainingRun {
    /// Like `workerRows`, but returns an empty array if `options.partitioning` does not suit the data.
    @available(*, deprecated, renamed: "workerRows(problem:workers:options:)")
    public static func partitions(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) -> [[Range<Int>]] {
        (try? workerRows(problem: problem, workers: workers, options: options)) ?? []
    }
}
