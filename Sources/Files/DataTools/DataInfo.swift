// Computes what `relaxed data info` shows, as text and as JSON. The main thread uses this code.

package import Datasets
package import Platform
import Preparation
package import Reporting

/// The statistics of a data set, both as text and as JSON.
package struct DataInfo {
    package let record: JSONObject
    package let text: String

    /// How many labels the text shows at most. The JSON has all of them.
    private static let shownLabels = 30
    /// How many different values a rating scale can have. Half stars from 0 to 10 are 21 values.
    private static let mostRatingValues = 25

    /// The text consists of the `lines`, each a name and a value, and then of the `tables` that are not nil.
    private init(_ record: JSONObject, _ lines: [(String, String)], indent: Int = 20, _ tables: [String?]) {
        self.record = record
        text = ([TextTable.lines(lines, indent: indent)] + tables.compactMap(\.self)).joined(separator: "\n")
    }

    // MARK: Sparse rows

    /// Describes sparse rows and lists their most frequent features, where Hogwild's workers collide most. With a
    /// `rule`, it also counts the rows of the two classes.
    package init(
        _ loaded: DatasetFile.Loaded, name: String, positive rule: PositiveRule?, workers: Int, top: Int
    ) throws(InputError) {
        let dataset = loaded.dataset
        let profile = try DatasetProfile(loaded.dataset)
        let rows = profile.rowCount
        let nonzeros = profile.nonzeroCount
        let usedFeatures = profile.features.count
        let mean = Double(nonzeros) / Double(rows)
        let labels = Labels(profile.labels, rows: rows) { ($0, $0.text) }
        let reading = Reading(bytes: loaded.textBytes, seconds: loaded.seconds, workers: workers, unit: " of text")

        var lines = [
            ("data", name), ("rows", Quantity.grouped(rows)),
            ("features", "\(Quantity.grouped(profile.featureCount)), of which \(Quantity.grouped(usedFeatures)) occur"),
            ("nonzeros", "\(Quantity.grouped(nonzeros)), density \(Quantity.number(profile.density, digits: 3))"),
            (
                "nonzeros per row",
                "min \(profile.leastNonzeros), mean \(Quantity.number(mean)), max \(profile.mostNonzeros)"
            ),
        ]
        if let range = labels.range { lines.append(("labels", range)) }
        var classes: JSONObject?
        if let binary = try rule.map({ rule throws(InputError) in try dataset.binary(positive: rule) }) {
            let positive = (0..<rows).count { binary.label(ofRow: $0) > 0 }
            classes = [
                "positive": binary.classes?.positive ?? [], "negative": binary.classes?.negative ?? [],
                "positiveRows": positive, "negativeRows": rows - positive,
            ]
            lines.append(
                (
                    "classes",
                    "\(Quantity.grouped(positive)) rows positive, \(Quantity.grouped(rows - positive)) negative"
                ))
        }
        let sparsity = HogwildSparsity(dataset, profile)
        let shared = Quantity.number(profile.expectedSharedFeatures, digits: 3)
        lines += [
            ("in memory", Quantity.bytes(dataset.byteCount)),
            (loaded.isFromCache ? "loaded from cache" : "read", reading.line),
            ("collisions", "two random rows share \(shared) features on average"),
        ]
        lines += sparsity.lines

        // 1, 10, 100, …, below the number of features that occur.
        let topCounts = Array(sequence(first: 1) { $0 * 10 }.prefix { $0 < usedFeatures })
        let firstIndex = dataset.countsFromZero ? 0 : 1
        let features = profile.features.prefix(top).map { feature in
            (
                index: feature.feature + firstIndex, rows: feature.rows, ofRows: Double(feature.rows) / Double(rows),
                ofUpdates: Double(feature.rows) / Double(nonzeros)
            )
        }
        let sharesTable = TextTable(
            topCounts,
            [
                .number("most frequent features") { Quantity.grouped($0) },
                .number("share of updates") { Quantity.percent(profile.shareOfUpdates(onTop: $0)) },
            ])
        let table = TextTable(
            features,
            [
                .number("feature") { "\($0.index)" }, .number("rows") { Quantity.grouped($0.rows) },
                .number("share of rows") { Quantity.percent($0.ofRows) },
                .number("share of updates") { Quantity.percent($0.ofUpdates) },
            ])
        let record: JSONObject = [
            "data": name, "rows": rows, "features": profile.featureCount, "usedFeatures": usedFeatures,
            "nonzeros": nonzeros, "density": profile.density,
            "nonzerosPerRow": ["min": profile.leastNonzeros, "mean": mean, "max": profile.mostNonzeros] as JSONObject,
            "classes": classes, "csrBytes": dataset.byteCount, "fromCache": loaded.isFromCache,
            "topShares": topCounts.map {
                ["features": $0, "shareOfUpdates": profile.shareOfUpdates(onTop: $0)] as JSONObject
            },
            "topFeatures": features.map {
                ["index": $0.index, "rows": $0.rows, "shareOfRows": $0.ofRows, "shareOfUpdates": $0.ofUpdates]
                    as JSONObject
            },
            "expectedSharedFeatures": profile.expectedSharedFeatures, "hogwildSparsity": sparsity,
        ]
        self.init(
            record.merging(labels.record).merging(reading.record), lines,
            [labels.table, topCounts.isEmpty ? nil : sharesTable.rendered(), features.isEmpty ? nil : table.rendered()])
    }

    // MARK: Dense rows

    /// Describes dense rows, with statistics of each column. The text output shows only the first `top` columns.
    package init(_ loaded: DenseReader.Loaded, name: String, format: DataFormat, workers: Int, top: Int) {
        let dataset = loaded.dataset
        let columns = zip(dataset.columns, dataset.columnStatistics()).map { (column: $0, statistics: $1) }
        // A missing category shows up in all of its one-hot columns, which are adjacent. Count it only once.
        var missing = 0
        var previousOrigin: String?
        for (column, statistics) in columns {
            // The name of the categorical column from which a one-hot column was made.
            let origin: String? = if case .indicator(let name, _) = column.kind { name } else { nil }
            let repeatsOrigin = origin != nil && origin == previousOrigin
            if !repeatsOrigin { missing += statistics.missing }
            previousOrigin = origin
        }
        let constant = columns.count { $0.statistics.deviation == 0 }
        let labels = Labels(dataset.labelSummary(), rows: dataset.rowCount) { label in
            let text = dataset.classNames.map { $0[Int(label.value)] } ?? label.text
            return (text, text)
        }
        let reading = Reading(bytes: loaded.textBytes, seconds: loaded.seconds, workers: workers)
        func range(_ values: [Double]) -> (record: JSONObject, text: String) {
            let min = values.min() ?? 0
            let max = values.max() ?? 0
            return (["min": min, "max": max], "from \(Quantity.number(min)) to \(Quantity.number(max))")
        }
        let means = range(columns.map(\.statistics.mean))
        let deviations = range(columns.map(\.statistics.deviation))

        var lines = [
            ("data", "\(name) (\(format.rawValue))"), ("rows", Quantity.grouped(dataset.rowCount)),
            ("columns", "\(Quantity.grouped(columns.count)): \(dataset.columns.kinds)"),
            ("missing values", Quantity.grouped(missing)), ("means", means.text),
            ("deviations", "\(deviations.text), \(Quantity.grouped(constant)) constant columns"),
            ("labels", dataset.labelName.map { "from \($0)" } ?? "none; \(Setting.label) says where they are"),
        ]
        if let range = labels.range { lines.append(("label values", range)) }
        lines += [("in memory", Quantity.bytes(dataset.byteCount)), ("read", reading.line)]

        let table = TextTable(
            columns.prefix(top),
            [
                .text("column") { $0.column.name }, .text("kind") { $0.column.kind.name },
                .number("missing") { Quantity.grouped($0.statistics.missing) },
                .number("mean") { Quantity.number($0.statistics.mean) },
                .number("std dev") { Quantity.number($0.statistics.deviation) },
                .number("min") { Label($0.statistics.minimum).text },
                .number("max") { Label($0.statistics.maximum).text },
            ])
        let record: JSONObject = [
            "data": name, "format": format.rawValue, "rows": dataset.rowCount, "columns": columns.count,
            "columnsByKind": dataset.columns.countsByKind, "missing": missing, "constantColumns": constant,
            "means": means.record, "deviations": deviations.record, "labelSource": dataset.labelName,
            "matrixBytes": dataset.byteCount,
            "statistics": columns.map { column, statistics in
                [
                    "name": column.name, "kind": column.kind.name, "missing": statistics.missing,
                    "mean": statistics.mean, "deviation": statistics.deviation, "min": statistics.minimum,
                    "max": statistics.maximum,
                ] as JSONObject
            },
        ]
        self.init(
            record.merging(labels.record).merging(reading.record), lines,
            [
                labels.table,
                top > 0 ? table.rendered(width: Terminal.shortWidth) + Self.more(columns.count - top, "columns") : nil,
            ])
    }

    // MARK: Ratings

    /// Describes ratings, and lists the `top` items with the most ratings.
    package init(_ loaded: RatingsReader.Loaded, name: String, workers: Int, top: Int) throws(InputError) {
        let dataset = loaded.dataset
        let rows = dataset.rowCount
        let counts = dataset.counts
        let mean = dataset.mean
        var squaredDeviations = 0.0
        var rowsByValue: [Float: Int] = [:]
        var sumsByItem = [Double](repeating: 0, count: dataset.items.count)
        for rating in (0..<rows).lazy.map({ dataset[$0] }) {
            squaredDeviations += (Double(rating.value) - mean) * (Double(rating.value) - mean)
            if rowsByValue.count <= Self.mostRatingValues { rowsByValue[rating.value, default: 0] += 1 }
            sumsByItem[Int(rating.item)] += Double(rating.value)
        }
        let deviation = (squaredDeviations / Double(rows)).squareRoot()
        let density = try dataset.density()
        let isRatingScale = rowsByValue.count <= Self.mostRatingValues
        let ratingCounts = isRatingScale ? rowsByValue.sorted { $0.key < $1.key } : nil
        // The items with the most ratings come first. Ties keep the order of the items.
        func sortKey(_ item: Int) -> (Int, Int) { (-counts.items[item], item) }
        let topItems = counts.items.indices.sorted { sortKey($0) < sortKey($1) }.prefix(top).map {
            (name: dataset.items[$0], ratings: counts.items[$0], mean: sumsByItem[$0] / Double(counts.items[$0]))
        }
        func spread(_ counts: [Int]) -> (record: JSONObject, text: String) {
            let sorted = counts.sorted()
            let min = sorted[0]
            let median = sorted[sorted.count / 2]
            let max = sorted[sorted.count - 1]
            let mean = Double(counts.reduce(0, +)) / Double(counts.count)
            return (
                ["min": min, "median": median, "mean": mean, "max": max],
                "min \(Quantity.grouped(min)), median \(Quantity.grouped(median)), mean \(Quantity.number(mean)), "
                    + "max \(Quantity.grouped(max))"
            )
        }
        let perUser = spread(counts.users)
        let perItem = spread(counts.items)
        let reading = Reading(bytes: loaded.textBytes, seconds: loaded.seconds, workers: workers, unit: " of text")

        let sparsity = HogwildSparsity(dataset)
        let lines = [
            ("data", name),
            ("ratings", "\(Quantity.grouped(rows)), \(Quantity.percent(density)) of all pairs of user and item"),
            ("users", "\(Quantity.grouped(dataset.users.count)); ratings per user: \(perUser.text)"),
            ("items", "\(Quantity.grouped(dataset.items.count)); ratings per item: \(perItem.text)"),
            ("mean", "\(Quantity.number(mean)), standard deviation \(Quantity.number(deviation))"),
            ("in memory", Quantity.bytes(dataset.byteCount)), ("read", reading.line),
        ]
        let scaleTable = ratingCounts.map { ratingCounts in
            TextTable(
                ratingCounts,
                [
                    .number("rating") { Quantity.number(Double($0.key)) },
                    .number("rows") { Quantity.grouped($0.value) },
                    .number("share") { Quantity.percent(Double($0.value) / Double(rows)) },
                ])
        }
        let items = TextTable(
            topItems,
            [
                .text("item") { $0.name }, .number("ratings") { Quantity.grouped($0.ratings) },
                .number("mean rating") { Quantity.number($0.mean) },
            ])
        let record: JSONObject = [
            "data": name, "ratings": rows, "users": dataset.users.count, "items": dataset.items.count,
            "density": density, "ratingsPerUser": perUser.record, "ratingsPerItem": perItem.record, "mean": mean,
            "standardDeviation": deviation,
            "values": ratingCounts?.map { ["rating": $0.key, "rows": $0.value] as JSONObject },
            "topItems": topItems.map {
                ["item": $0.name, "ratings": $0.ratings, "meanRating": $0.mean] as JSONObject
            },
            "bytes": dataset.byteCount, "hogwildSparsity": sparsity,
        ]
        self.init(
            record.merging(reading.record), lines + sparsity.lines, indent: 16,
            [scaleTable?.rendered(), topItems.isEmpty ? nil : items.rendered()])
    }

    // MARK: Common parts

    /// How long the workers took to read the data.
    private struct Reading {
        let line: String
        let record: JSONObject

        init(bytes: Int, seconds: Double, workers: Int, unit: String = "") {
            let rate = Double(bytes) / seconds
            line =
                "\(Quantity.bytes(bytes))\(unit) in \(Quantity.seconds(seconds)), "
                + "\(Quantity.number(rate / 1e6, digits: 3)) MB/s, \(Quantity.plural(workers, "worker"))"
            record = ["textBytes": bytes, "seconds": seconds, "bytesPerSecond": rate, "workers": workers]
        }
    }

    /// The number of rows with each label, or the range of the labels if there are too many distinct ones to be
    /// classes.
    private struct Labels {
        let record: JSONObject
        var range: String?
        var table: String?

        init(_ summary: LabelSummary?, rows: Int, name: (Label) -> (json: any Encodable, text: String)) {
            switch summary {
            case .distinct(let counts):
                let labels = counts.map { (name: name($0.label), rows: $0.rows) }
                record = ["labels": labels.map { ["label": $0.name.json, "rows": $0.rows] as JSONObject }]
                let shown = TextTable(
                    labels.prefix(DataInfo.shownLabels),
                    [
                        .number("label") { $0.name.text }, .number("rows") { Quantity.grouped($0.rows) },
                        .number("share") { Quantity.percent(Double($0.rows) / Double(rows)) },
                    ])
                table = shown.rendered() + DataInfo.more(labels.count - DataInfo.shownLabels, "labels")
            case .real(let min, let max, let mean):
                record = ["labelRange": ["min": min, "max": max, "mean": mean] as JSONObject]
                range = "real, from \(min.text) to \(max.text), mean \(Quantity.number(mean))"
            case nil: record = [:]
            }
        }
    }

    private static func more(_ count: Int, _ noun: String) -> String { count > 0 ? "and \(count) more \(noun)\n" : "" }
}
