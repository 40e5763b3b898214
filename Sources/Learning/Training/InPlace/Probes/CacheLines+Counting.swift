// Counts the cache lines of a model that the steps along different rows have in common. Runs on the coordinator's
// thread.

internal import Kernels
internal import Measurement

extension RunRecord.CacheLines {
    /// The sample has at most `mostRows` rows. It has fewer, down to 32, if they would write more than `mostLines`.
    private static let mostRows = 2_048
    private static let mostLines = 1 << 16
    private static let hottestKept = 5

    /// Counts the lines in a sample of rows that is spread evenly over the data.
    init(of problem: any InPlaceProblem) {
        guard let features = problem.sparseFeatures else {
            // A dense row writes every line.
            let lines = Double((problem.parameterCount + lineFloats - 1) / lineFloats)
            self.init(perRow: lines, inCommon: lines, sampledRows: nil, hottest: [])
            return
        }
        // Each table of the model has `width` adjacent parameters for every feature.
        let tables = features.tables
        let entriesPerRow = Double(problem.summary.train.nonzeros) / Double(problem.rowCount) + 1  // with the intercept
        let affordableRows = Int(Double(Self.mostLines) / (entriesPerRow * Double(tables.lines)))
        let sampled = min(problem.rowCount, Self.mostRows, max(32, affordableRows))

        var lines: [Int: Use] = [:]
        var entries: [FeatureEntry] = []
        let intercept = features.intercept
        for row in 0..<sampled {
            entries.removeAll(keepingCapacity: true)
            features.append(row: row * problem.rowCount / sampled, to: &entries)
            for entry in entries {
                for (table, width) in tables.widths.enumerated() where width > 0 {
                    let first = tables.start(of: Int(entry.feature), in: table)
                    for line in first / lineFloats...(first + width - 1) / lineFloats {
                        lines[line, default: Use()].add(
                            row: row, feature: entry.feature == intercept ? nil : entry.feature)
                    }
                }
            }
        }

        // Count pairs of different rows. This gives an unbiased estimate, however small the sample is.
        let pairs = lines.values.reduce(0) { $0 + $1.rows * ($1.rows - 1) }
        // Rank the most written cache lines first. In a tie, the line of the intercept wins.
        func sortKey(of line: (key: Int, value: Use)) -> (Int, Int, Int) {
            (-line.value.rows, line.value.hasIntercept ? 0 : 1, line.key)
        }
        let ranked = lines.filter { $0.value.rows > 1 }.sorted {
            sortKey(of: $0) < sortKey(of: $1)
        }
        var hottest: [Line] = []
        for (_, use) in ranked where hottest.count < Self.hottestKept {
            // Every row writes the intercept's cache line. Name the other features on that line only if they would make
            // it hot by themselves.
            let namesFeatures = !use.hasIntercept || Double(use.rowsOfFeatures) >= Self.hotShare * Double(sampled)
            let line = Line(
                features: namesFeatures ? use.features.map(features.name) : nil, hasIntercept: use.hasIntercept,
                shareOfRows: Double(use.rows) / Double(sampled))
            // The parameters of one feature can fill several lines.
            if !hottest.contains(line) { hottest.append(line) }
        }
        self.init(
            perRow: Double(lines.values.reduce(0) { $0 + $1.rows }) / Double(sampled),
            inCommon: Double(pairs) / Double(max(1, sampled * (sampled - 1))), sampledRows: sampled, hottest: hottest)
    }

    /// The rows of the sample that write one cache line.
    private struct Use {
        private(set) var rows = 0
        /// The number of rows that write this line for a feature other than the intercept, and the range of these
        /// features.
        private(set) var rowsOfFeatures = 0
        private(set) var features: ClosedRange<UInt32>?
        private(set) var hasIntercept = false
        private var lastRow: Int?

        /// `feature` is nil for the intercept, which is the last entry of a row.
        mutating func add(row: Int, feature: UInt32?) {
            let isNewRow = row != lastRow
            lastRow = row
            if isNewRow { rows += 1 }
            guard let feature else {
                hasIntercept = true
                return
            }
            if isNewRow { rowsOfFeatures += 1 }
            let known = features ?? (feature...feature)
            features = min(feature, known.lowerBound)...max(feature, known.upperBound)
        }
    }
}
