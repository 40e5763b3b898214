// Counts the cache lines of a model that the steps along different rows have in common. The coordinator uses it.

internal import Kernels
internal import Measurement

extension RunRecord.CacheLines {
    private static let mostRows = 2_048
    private static let mostLines = 1 << 16
    private static let hottestKept = 5

    /// Counts the lines in a sample of rows that is spread evenly over the data.
    init(of problem: any InPlaceProblem) {
        guard let features = problem.sparseFeatures else {
            let lines = Double((problem.parameterCount + lineFloats - 1) / lineFloats)
            self.init(perRow: lines, inCommon: lines, sampledRows: nil, hottest: [])
            return
        }
        let tables = features.tables
        let entriesPerRow = Double(problem.summary.train.nonzeros) / Double(problem.rowCount) + 1
        let affordable = Int(Double(Self.mostLines) / (entriesPerRow * Double(tables.lines)))
        let sampled = min(problem.rowCount, Self.mostRows, max(32, affordable))

        var lines: [Int: Use] = [:]
        var entries: [FeatureEntry] = []
        var rowsOfFeature: [UInt32: Int] = [:]
        for row in 0..<sampled {
            entries.removeAll(keepingCapacity: true)
            features.append(row: row * problem.rowCount / sampled, to: &entries)
            for entry in entries {
                let count = rowsOfFeature[entry.feature, default: 0] + 1
                rowsOfFeature[entry.feature] = count
                for (table, width) in tables.widths.enumerated() where width > 0 {
                    let first = tables.start(of: Int(entry.feature), in: table)
                    for line in first / lineFloats...(first + width - 1) / lineFloats {
                        lines[line, default: Use()].add(row: row, feature: entry.feature, rowsOfFeature: count)
                    }
                }
            }
        }

        // Pairs of different rows give an estimate without bias, however small the sample is.
        let pairs = lines.values.reduce(0) { $0 + $1.rows * ($1.rows - 1) }
        var named: Set<UInt32> = []
        let hottest = lines.values.filter { $0.rows > 1 }.sorted { ($1.rows, $0.feature) < ($0.rows, $1.feature) }
            .filter { named.insert($0.feature).inserted }.prefix(Self.hottestKept)
        self.init(
            perRow: Double(lines.values.reduce(0) { $0 + $1.rows }) / Double(sampled),
            inCommon: Double(pairs) / Double(max(1, sampled * (sampled - 1))), sampledRows: sampled,
            hottest: hottest.map {
                Line(feature: features.name(of: Int($0.feature)), shareOfRows: Double($0.rows) / Double(sampled))
            })
    }

    /// The rows that write one cache line, and its most frequent feature.
    private struct Use {
        var rows = 0
        var feature: UInt32 = 0
        private var rowsOfFeature = 0
        private var lastRow = -1

        mutating func add(row: Int, feature: UInt32, rowsOfFeature: Int) {
            if row != lastRow { rows += 1 }
            lastRow = row
            guard rowsOfFeature > self.rowsOfFeature else { return }
            self.feature = feature
            self.rowsOfFeature = rowsOfFeature
        }
    }
}
