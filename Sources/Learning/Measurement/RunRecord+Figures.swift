// Typed access to the untyped values in a record's `figures`, for those that the library adds and reads itself.

extension RunRecord {
    /// The optimizer with its settings; nil for plain SGD.
    package var optimizer: String? { figures["optimizer"] }
    /// `shared` or `own`: whether the workers in shared memory share the optimizer's state, or each has its own.
    package var optimizerState: String? { figures["optimizerState"] }
    /// The share of the step size that the dense layers of a sparse neural network get.
    package var denseShare: Double? { figures["denseShare"] }
    package var warmUpSteps: Int? { figures["warmUpSteps"] }

    /// The momentum and the clipping of a run in shared memory. Other runs have them in `exchange`.
    package var momentum: Double? { figures["momentum"] }
    package var isNesterov: Bool { figures["nesterov"] == true }
    package var clipNorm: Double? { figures["clipNorm"] }

    /// Whether the automatic step size was lowered for the expected staleness.
    package var hasStepLimitForStaleness: Bool {
        struct StepLimit: Codable { let expectedStaleness: Double }
        let limit: StepLimit? = figures["stepLimit"]
        return limit.map { $0.expectedStaleness > 0 } ?? false
    }
}

extension RunRecord.Exchange {
    /// The number of workers for each CPU, if the ranks are processes.
    package var workersPerCPU: Double? { figures["workersPerCPU"] }
    /// A sentence on the options that a host program's algorithm did not read.
    package var unreadOptions: String? { figures["unreadOptions"] }
    /// How much a step's passes over the whole model cost, relative to its sparse rows.
    package var passOverRows: Double? { figures["passOverRows"] }
    /// The AllReduce that summed the vectors, if `collective` names the whole exchange.
    package var collectiveOfSums: String? { figures["collectiveOfSums"] }
    /// Whether all messages between neighbours decoded to zeros, until past the middle of the run.
    package var sentNothing: Bool { figures["sentNothing"] == true }
}
