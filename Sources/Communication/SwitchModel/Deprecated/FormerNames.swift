// Former names of public symbols. Programs written against earlier versions use them.

@_documentation(visibility: internal)
@available(*, deprecated, renamed: "VectorChunks") public typealias VectorPartition = VectorChunks

extension Pattern {
    @available(*, deprecated, renamed: "chunks(workers:)")
    public func partitions(workers: Int) -> Int { chunks(workers: workers) }
}

extension PatternPrograms {
    @available(*, deprecated, renamed: "init(_:workers:chunks:updates:computeSeconds:)")
    public init(
        _ pattern: Pattern, workers: Int, partition: VectorChunks, updates: Int? = nil,
        computeSeconds: @escaping @Sendable (_ rank: Int, _ update: Int) -> Double = { _, _ in 0 }
    ) { self.init(pattern, workers: workers, chunks: partition, updates: updates, computeSeconds: computeSeconds) }

    @available(*, deprecated, renamed: "chunks") public var partition: VectorChunks { chunks }
}

extension Timeline {
    @available(*, deprecated, renamed: "begin") public var firstAt: Double { begin }
}
