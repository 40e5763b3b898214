// Defines the part of a run record that describes contention: which cache lines of the model many rows write.

extension RunRecord {
    /// Statistics on the cache lines of the model that the updates for single rows write.
    package struct CacheLines: Codable, Sendable, Equatable {
        /// A cache line that several rows write.
        package struct Line: Codable, Sendable, Equatable {
            /// The features stored in this cache line, such as `features 1-16`. Nil if the line is only hot because it
            /// holds the intercept.
            package let features: String?
            package let hasIntercept: Bool
            package let shareOfRows: Double

            package init(features: String?, hasIntercept: Bool, shareOfRows: Double) {
                self.features = features
                self.hasIntercept = hasIntercept
                self.shareOfRows = shareOfRows
            }

            var name: String {
                [features, hasIntercept ? "the intercept" : nil].compactMap(\.self).joined(separator: " with ")
            }
        }

        /// A cache line counts as hot if at least this share of the rows writes it.
        package static let hotShare = 0.05

        /// The mean number of lines that a row writes.
        package let perRow: Double
        /// The mean number of lines that two different rows both write.
        package let inCommon: Double
        /// The number of rows that were sampled; nil for a dense model, where every row touches every line.
        package let sampledRows: Int?
        /// The lines that the most rows write, in descending order.
        package let hottest: [Line]

        package init(perRow: Double, inCommon: Double, sampledRows: Int?, hottest: [Line]) {
            self.perRow = perRow
            self.inCommon = inCommon
            self.sampledRows = sampledRows
            self.hottest = hottest
        }

        package var hot: [Line] { hottest.filter { $0.shareOfRows >= Self.hotShare } }

        /// These counts as a phrase, to be embedded in a sentence.
        package var text: String {
            if sampledRows == nil {
                return perRow == 1
                    ? "every update reads the one cache line of the model"
                    : "every update reads all \(Self.whole(perRow)) cache lines of the model"
            }
            // Three decimals for a small mean, and otherwise one.
            let scale = inCommon < 0.1 ? 1_000.0 : 10
            let onCommonLines = "two rows have \((inCommon * scale).rounded() / scale) cache lines in common"
            let percentages = hot.prefix(2).map { "\(Self.whole(100 * $0.shareOfRows))%" }
            guard let first = hot.first else { return onCommonLines }
            let onSecondLine = hot.count > 1 ? ", and \(percentages[1]) that of \(hot[1].name)" : ""
            return "\(onCommonLines); \(percentages[0]) of the rows write the line of \(first.name)\(onSecondLine)"
        }

        /// Formats a number as an integer without trapping, because a record read from a file can hold any value.
        private static func whole(_ value: Double) -> String {
            Int(exactly: value.rounded()).map { "\($0)" } ?? "\(value)"
        }

        /// These statistics as entries of the run record.
        package var figures: [AlgorithmFigure] {
            [AlgorithmFigure("cacheLines", self), AlgorithmFigure("contention", text)]
        }
    }

    /// The cache lines that the rows share; nil unless several workers of `hogwild` trained one shared model.
    package var cacheLines: CacheLines? { figures["cacheLines"] }
}
