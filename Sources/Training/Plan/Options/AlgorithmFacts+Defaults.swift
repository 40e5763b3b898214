// Chooses default options that depend on the data or on the algorithms that are compared. Any thread may use it.

public import Datasets

extension AlgorithmFacts {
    /// Whether this is data-parallel SGD: all workers contribute to each step, on one model or on models that they average. It needs minibatches.
    public var isDataParallel: Bool { options.contains(.clock) && !evaluates.countsUpdates && !isSerial }

    /// Whether each update uses a single row by default.
    var stepsAlongRows: Bool { automaticStep == .forRows && batchSize == 1 }

    /// The default batch size when `algorithms` are compared. If one of them is data-parallel, all use its batch size, so that their updates use
    /// equally many rows. Otherwise, and for algorithms without `--batch-size`, it is the algorithm's own default.
    public func batchSize(among algorithms: [Algorithm]) -> Int {
        guard options.contains(.batchSize), let other = algorithms.first(where: { $0.facts.isDataParallel }) else {
            return batchSize
        }
        return other.facts.batchSize
    }

    /// The default step size on data of this format.
    public func stepSize(on format: DataFormat) -> StepSize {
        // An algorithm declares a number because `auto` does not suit it.
        if stepSize.start != nil { return stepSize }
        if format == .ratings { return StepSize(nil, decay: 0.9) }
        // Steps along minibatches of dense rows need no decay.
        return format.isDense && options.contains(.clock) && !stepsAlongRows ? StepSize(nil) : stepSize
    }

    /// The default row order for this data format. Dense rows are long, so reading neighbours together gains nothing.
    public func order(on format: DataFormat) -> RowOrder { format.isDense ? .shuffled : order }
}
