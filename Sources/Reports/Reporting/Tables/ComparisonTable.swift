// Formats a table that compares training runs.

package import Measurement

/// A table with one line per run.
package typealias ComparisonTable = RowTable<RunRecord>

extension RowTable where Row == RunRecord {
    /// Which columns the table has.
    package enum Kind: Sendable {
        /// Speed, loss and staleness, which every algorithm has.
        case shared
        /// Communication: collective, codec, bytes and time per iteration. Runs without an exchange show `-`.
        case exchange
    }

    /// Chooses the columns that apply to `first`, which is one of the runs. `names` has the names of all algorithms in
    /// the table, and determines the width of the algorithm column.
    ///
    /// A short table has only the most important columns. If it is wider than 80 characters, it is split into blocks of
    /// columns.
    package init(_ kind: Kind, first: RunRecord, names: [String] = [], isShort: Bool = false) {
        self.init(kind, first: first, names: names, collectives: [], isShort: isShort)
    }

    /// `collectives` has the names of all collectives in the table, and determines the width of their column.
    package init(_ kind: Kind, first: RunRecord, names: [String], collectives: [String], isShort: Bool = false) {
        let isExchange = kind == .exchange
        let isLong = !isShort
        let isLongShared = isLong && !isExchange
        let isLongExchange = isLong && isExchange
        let hasTarget = first.hasTarget
        let showsAccuracy = RunColumn.score(of: first)?.key == RunColumn.accuracy.key
        let hasNativeClock = (first.exchange?.clock ?? "native") == "native"
        let quality = QualityFields(first.points[0], hasTest: first.test != nil)
        var fields: [Field] = []
        func add(_ field: Field, if isShown: Bool = true) { if isShown { fields.append(field) } }

        add(.text("algorithm", width: names.map(\.count).max() ?? 0) { $0.settings.algorithm })
        let collectiveWidth = max(18, collectives.map(\.count).max() ?? 0)
        add(.text("collective", width: collectiveWidth) { $0.exchange?.collective ?? "-" }, if: isExchange)
        add(.text("codec", width: max(15, Self.codec(first).count), Self.codec), if: isExchange)
        add(.number("workers") { "\($0.settings.workers)" })
        add(.number("batch") { Quantity.grouped($0.settings.batchSize) })
        add(RunColumn.updatesPerSecond.field(for: first), if: !isExchange)
        add(.number("rows/s", width: 6) { Quantity.count($0.samplesPerSecond) }, if: isLongShared)
        add(.number("iterations") { Quantity.grouped($0.updates) }, if: isLongExchange)
        add(RunColumn.secondsPerIteration.field(for: first), if: isExchange)
        add(
            .number("predicted") { Self.text($0.exchange?.predictedSecondsPerIteration, Quantity.seconds) },
            if: isLongExchange && !hasNativeClock)
        add(RunColumn.bytesPerIteration.field(for: first), if: isExchange)
        add(RunColumn.pricedBytes.field(for: first), if: first.points[0].pricedBytesSent != nil)
        add(.number("ratio") { Self.text($0.exchange?.compressionRatio) }, if: isLongExchange)
        add(.number("epochs") { Self.text($0.points[$0.points.count - 1].epoch) }, if: isLong)
        add(RunColumn.seconds.field(for: first))
        add(.number("epochs to target") { Self.text($0.epochsToTarget) }, if: isLongShared && hasTarget)
        add(
            .number("iterations to target") { Self.text($0.updatesToTarget) { Quantity.grouped($0) } },
            if: isExchange && hasTarget)
        add(
            .number("seconds to target") {
                $0.targetMark + Self.text($0.secondsToTarget) { RunColumn.timeToTarget($0) }
            },
            if: hasTarget)
        add(RunColumn.loss(of: first).field(for: first, width: 7))
        // `kept` is the evaluation of the model that the run kept as its result.
        add(quality.trainLoss.of(\.kept), if: isLongShared && first.test != nil)
        if let score = RunColumn.score(of: first) { add(score.field(for: first, width: 7)) }
        add(QualityFields.auc.of(\.kept), if: isLongShared && showsAccuracy)
        add(
            .number("varsigma^2", width: 10) { Self.text($0.partition?.varsigmaSquaredAtKept) },
            if: isExchange && first.partition != nil)
        if !isExchange {
            add(RunColumn.meanStaleness.field(for: first, width: 13))
            add(.number("interrupted") { $0.staleness.interruptionText }, if: isLong)
            add(Self.percentile("p50", \.p50))
            add(Self.percentile("p90", \.p90), if: isLong)
            add(Self.percentile("p99", \.p99))
            add(Self.percentile("max", \.max, width: 6))
            add(.number("lost", width: 5) { Self.text($0.staleness.lostUpdateRate, Quantity.percent) })
            add(RunColumn.meanMergeDelay.field(for: first))
        }
        add(.text("ended", width: 9) { TrainingTables.ending($0.status) }, if: isLong)
        self.init(fields, width: isShort ? Terminal.shortWidth : Terminal.width)
    }

    private static func percentile(
        _ name: String, _ value: @escaping @Sendable (StalenessSummary.Distribution) -> UInt64, width: Int = 0
    ) -> Field {
        .number(name, width: width) { $0.staleness.countsTau ? Quantity.grouped(value($0.staleness.all)) : "-" }
    }

    private static func text(_ value: Double?) -> String { text(value) { Quantity.number($0, digits: 3) } }
    private static func text<Value>(_ value: Value?, _ format: (Value) -> String) -> String {
        value.map(format) ?? "-"
    }

    private static func codec(_ record: RunRecord) -> String {
        guard let exchange = record.exchange else { return "-" }
        return (exchange.codec ?? "-") + (exchange.errorFeedback ? " + feedback" : "")
    }
}

extension StalenessSummary {
    /// The mean tau with its standard error, such as `0.793 ± 0.013`.
    var meanText: String {
        countsTau ? Quantity.mean(all.mean, standardError: parts?.total.standardErrorUpdates ?? 0) : "-"
    }

    /// The part of the mean tau that is caused by workers being descheduled, as a table cell.
    var interruptionText: String { countsTau ? parts?.interruption.text ?? "-" : "-" }
}

extension StalenessParts.Mean {
    /// The mean and its standard error.
    var text: String { Quantity.mean(meanUpdates, standardError: standardErrorUpdates) }
}
