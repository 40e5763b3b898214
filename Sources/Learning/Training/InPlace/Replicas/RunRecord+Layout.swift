// Defines how the record of a `hogwild` run describes the copies of the model.

public import Measurement
internal import Platform

extension RunRecord {
    /// The copies of the model that the workers of `hogwild` updated.
    public struct Layout: Codable, Sendable, Equatable {
        /// `shared`, `frequent`, `per-core`, `per-cache` or `per-node`.
        public var name: String
        /// The number of copies; 1 if all workers share the model.
        public var replicas = 1 { didSet { tauCounts = Self.tauCounts(replicas: replicas) } }
        /// For `frequent`: the number of features that each worker keeps to itself between merges, with the intercept.
        public var frequentFeatures: Int?
        /// Why this layout was chosen. Nil if the layout was given and could be used.
        public var reason: String?
        /// A text that says which updates the record's staleness counts. That depends on the number of replicas.
        public private(set) var tauCounts = Self.tauCounts(replicas: 1)
        /// The number of rows that a worker trained on between two merges at the end of the run; the median over the
        /// workers.
        public var rowsBetweenMerges: Int?
        /// The number of merges by all workers together.
        public var merges: Int?
        /// The share of the workers' time that merging took.
        public var mergeShare: Double?

        init(name: String, reason: String?) {
            self.name = name
            self.reason = reason
        }

        private static func tauCounts(replicas: Int) -> String {
            replicas > 1
                ? "merge delay: updates by other replicas that a replica had not merged yet"
                : "tau: updates of the shared model between the read and the write of an update"
        }

        /// Records how each worker merged its replica. `ticks` are clock ticks spent on merging and on training.
        mutating func note(
            rowsBetweenMerges rows: [Int], merges: [Int], ticks: [(merging: UInt64, training: UInt64)]
        ) {
            rowsBetweenMerges = rows.median!
            self.merges = merges.reduce(0, +)
            let merging = ticks.reduce(0.0) { $0 + Double($1.merging) }
            let training = ticks.reduce(0.0) { $0 + Double($1.training) }
            mergeShare = merging + training > 0 ? merging / (merging + training) : 0
        }
    }
}

extension RunRecord.Layout {
    /// The layout's entry in the record. Tables omit it if the workers shared one model as requested. With
    /// `sumsGradients`, the layout `frequent` sums the gradients of its features instead of copying their weights.
    func figure(sumsGradients: Bool = false) -> AlgorithmFigure {
        guard replicas > 1 || reason != nil else { return AlgorithmFigure("layout", self) }
        var text: FigureText = replicas > 1 ? "\(replicas) replicas of the model (\(name))" : "one shared model"
        if let count = frequentFeatures {
            let action = sumsGradients ? "sums its gradients" : "has a copy"
            text = "each worker \(action) of \(.count(count)) frequent feature\(count == 1 ? "" : "s")"
        }
        let summary = text
        if replicas > 1, let rows = rowsBetweenMerges, let merges, let share = mergeShare {
            text +=
                merges == 0
                ? ", merged before each evaluation"
                : """
                , final merge period \(.count(rows)) rows per worker; merging took \(.share(share)) of \
                the time
                """
        }
        if let reason { text += " (\(reason))" }
        return AlgorithmFigure("layout", self, text: text, isRemark: true).summarised(under: .layout, as: summary)
    }
}
