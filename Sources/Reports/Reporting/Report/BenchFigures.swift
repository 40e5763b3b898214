// Makes the figures of benchmarks, which show time and bandwidth against the size of a vector.

import Platform
internal import SwitchModel

extension ReportFigures {
    /// The non-empty figures for `bench collectives`, `bench codecs` and `bench mailboxes`.
    var benches: [Figure] {
        let all = BenchSweep.all(records)
        // `byBandwidth` shows all bandwidths of the network. The other figures show only the highest.
        let highest = all.compactMap(\.bitsPerSecond).max()
        let hasSeveralBandwidths = all.grouped(by: \.file).contains { Set($0.map(\.bitsPerSecond)).count > 1 }
        var sweeps = hasSeveralBandwidths ? all.filter { $0.bitsPerSecond == nil || $0.bitsPerSecond == highest } : all
        if highest != nil, !Self.hasCodecOnSeveralCollectives(all) { sweeps = sweeps.map(\.namedByCodec) }
        func rate(
            _ name: String, _ title: String, _ caption: String, ofCodecs: Bool,
            _ bytesPerSecond: (StoredRecord.BenchRow) -> Double?
        ) -> Figure {
            let shown = sweeps.filter { $0.timesCodecAlone == ofCodecs }
            return Self.figure(
                name, title: title, caption: caption, y: "GB/s", shown,
                { bytesPerSecond($0).map { $0 / 1e9 } }, limit: { $0.copyBytesPerSecond.map { $0 / 1e9 } },
                drawsLinks: !ofCodecs)
        }
        return [
            Self.byBandwidth(all), codecError, breakEven, Self.timeToMix(sweeps),
            Self.figure(
                "bench-time", title: "Time against size",
                caption: "The median time of one operation.",
                y: "seconds", sweeps, \.time, limit: \.predictedSeconds, isPrediction: true),
            Self.byWorkers(sweeps),
            rate(
                "bench-bandwidth", "Bandwidth against size",
                sweeps.contains { $0.rows[0].mailbox != nil }
                    ? "The bandwidth at the median time; for collectives, the bus bandwidth."
                    : "The bus bandwidth at the median time, as nccl-tests defines it.", ofCodecs: false
            ) { $0.medianBusBytesPerSecond },
            rate(
                "bench-encode", "Encoding against size", "Gigabytes of floats encoded per second.", ofCodecs: true,
                \.encodeBytesPerSecond),
            rate(
                "bench-decode", "Decoding against size", "Gigabytes of floats decoded per second.", ofCodecs: true,
                \.decodeBytesPerSecond),
        ].filter { !$0.isEmpty }
    }

    /// The time in which gossip, and any AllReduce next to it, shrinks the workers' disagreement tenfold. Empty
    /// without gossip, whose rows alone have a `rho`.
    private static func timeToMix(_ sweeps: [BenchSweep]) -> Figure {
        figure(
            "bench-tenfold", title: "Time to mix",
            caption: "The time to reduce the workers' disagreement tenfold.",
            y: "seconds to a tenth of the disagreement",
            sweeps.contains { $0.rows[0].rho != nil } ? sweeps : [], \.secondsToTenth, limit: { _ in nil })
    }

    /// The time of an exchange against the bandwidth, at the largest size and N. The contestants that win or tie somewhere,
    /// and those that they are compared with, stand out.
    private static func byBandwidth(_ sweeps: [BenchSweep]) -> Figure {
        let all = sweeps.filter { $0.bitsPerSecond != nil }
        let workers = all.compactMap(\.rows[0].workers).max()
        let bytes = all.compactMap(\.rows.last?.bytes).max()
        let largest = all.flatMap { sweep in sweep.rows.map { (file: sweep.file, row: $0) } }
            .filter { $0.row.workers == workers && $0.row.bytes == bytes }
        let rowsByPoint = largest.grouped { "\($0.row.contestant) \($0.row.bitsPerSecond ?? 0)" }
        let namesFiles = rowsByPoint.contains { $0.count > 1 }
        let namesCollectives = hasCodecOnSeveralCollectives(all)
        let coded = largest.filter { $0.row.isAllReduce && $0.row.codec != nil }
        let plain = largest.filter { $0.row.isAllReduce && $0.row.codec == nil }
        // Codecs are compared with the fastest plain AllReduce at each bandwidth.
        let fastestPlain = plain.grouped { "\($0.file) \($0.row.bitsPerSecond ?? 0)" }
            .compactMap { rivals in rivals.min { ($0.row.time ?? .infinity) < ($1.row.time ?? .infinity) } }
        func name(_ entry: (file: String, row: StoredRecord.BenchRow)) -> String {
            let codec = namesCollectives && entry.row.codec != nil ? entry.row.contestant : entry.row.codec
            let isNamedByCodec = !coded.isEmpty && entry.row.isAllReduce
            return (isNamedByCodec ? codec ?? "no codec" : entry.row.contestant)
                + (namesFiles ? " (\(entry.file))" : "")
        }
        let others = largest.filter { !$0.row.isAllReduce }
        let contestants = (coded.isEmpty ? largest : fastestPlain + coded + others).grouped(by: name)
        let curves = contestants.enumerated().compactMap { index, entries -> Figure.Curve? in
            let points = entries.compactMap { _, row in
                row.time.map { Figure.Point((row.bitsPerSecond ?? 0) / 1e9, $0) }
            }
            guard points.count > 1 else { return nil }
            let first = entries[0].row
            let isExcluded = first.isWithinErrorLimit == false
            var curve = Figure.Curve(
                name(entries[0]) + first.markOfError, points.sorted { $0.x < $1.x },
                color: Figure.Curve.color(ofSeries: index))
            let has16Bits = first.codec?.hasPrefix("bf16") == true || first.codec?.hasPrefix("fp16") == true
            let isFastestPlain = first.codec == nil && !coded.isEmpty && first.isAllReduce
            let mostRatioOfTie = 1.05
            let winsOrTies = entries.compactMap(\.row.relativeTime).contains { $0 <= mostRatioOfTie }
            curve.isMinor = isExcluded || !(has16Bits || isFastestPlain || winsOrTies)
            if isExcluded { curve.minorGroup = ("error too large", dash: 2) }
            return curve
        }
        let size = bytes.flatMap(Int.init(exactly:)).map { Quantity.bytes($0) } ?? ""
        var figure = Figure(
            "bench-network", title: "Time of an exchange against the bandwidth",
            caption: "The median time of one exchange of \(size) among \(workers ?? 0) workers, with its codec."
                + (coded.isEmpty ? "" : " No codec: the fastest plain AllReduce at each bandwidth."),
            x: .init("bandwidth (Gbit/s)", .logarithmic), y: .init("seconds of an exchange", .logarithmic),
            .curves(curves))
        figure.heading = "\(size), \(Quantity.plural(workers ?? 0, "worker"))"
        return figure
    }

    /// Whether a codec was timed with several collectives at the same N and bandwidth. Otherwise it makes one curve,
    /// although its collective may depend on N and on the bandwidth.
    private static func hasCodecOnSeveralCollectives(_ sweeps: [BenchSweep]) -> Bool {
        sweeps.map { $0.rows[0] }.filter { $0.codec != nil }
            .grouped { "\($0.codec ?? "") \($0.workers ?? 0) \($0.bitsPerSecond ?? 0)" }
            .contains { Set($0.map(\.algorithm)).count > 1 }
    }

    /// The time against N, at the largest size that all sweeps have. Empty unless an operation has several N.
    private static func byWorkers(_ sweeps: [BenchSweep]) -> Figure {
        let timed = sweeps.filter { $0.rows[0].seconds != nil && $0.rows[0].workers != nil }
        let bytes = timed.compactMap(\.rows.last?.bytes).filter { $0 > 0 }.min() ?? 0
        // Records that differ only in N make one curve. Only the same contestant at the same N needs the file's name.
        let namesFiles = timed.grouped(by: \.name).contains { Set($0.map(\.file)).count > 1 }
        let namesCollectives = hasCodecOnSeveralCollectives(timed)
        let rates = timed.map { $0.bitsPerSecond.map(Quantity.bitRate) }.distinct
        // The fastest plain AllReduce depends on N, so all plain ones make one curve, with the best time at each N.
        let hasJudgedCodec = timed.contains { $0.rows[0].isWithinErrorLimit != nil }
        let comparesWithPlain = rates != [nil] && !namesCollectives && hasJudgedCodec
        func isPlainAllReduce(_ sweep: BenchSweep) -> Bool {
            comparesWithPlain && sweep.rows[0].codec == nil && sweep.rows[0].isAllReduce
        }
        func name(_ sweep: BenchSweep) -> String {
            let row = sweep.rows[0]
            let collective = isPlainAllReduce(sweep) ? "no codec" : row.algorithm
            return [
                row.codec == nil || namesCollectives ? collective : nil, row.codec, row.distance,
                rates.count > 1 ? row.bitsPerSecond.map(Quantity.bitRate) : nil,
                namesFiles ? "(\(sweep.file))" : nil,
            ].compactMap(\.self).joined(separator: " ")
        }
        let curves = timed.grouped(by: name).enumerated().compactMap { index, series -> Figure.Curve? in
            var points = series.compactMap { sweep in
                sweep.rows.last { $0.bytes == bytes || $0.bytes == 0 }
                    .flatMap { row in row.time.map { Figure.Point(Double(row.workers ?? 1), $0) } }
            }
            if isPlainAllReduce(series[0]) { points = points.grouped(by: \.x).compactMap { $0.min { $0.y < $1.y } } }
            guard Set(points.map(\.x)).count > 1 else { return nil }
            // The empty mark sorts first, so the curve is marked only if its error is too large at every N.
            let mark = series.compactMap(\.rows.last?.markOfError).min() ?? ""
            return CurveLook(color: Figure.Curve.color(ofSeries: index), dash: 0)
                .curve(name(series[0]) + mark, points.sorted { $0.x < $1.x })
        }
        var x = Figure.Axis("workers N", .logarithmic)
        let counts = Set(curves.flatMap(\.points).map(\.x)).sorted()
        x.tics = counts.count <= 12 ? counts : []
        x.ticNames = x.tics.map { Quantity.plain($0) }
        var size = Int(exactly: bytes).map { Quantity.bytes($0) } ?? "\(bytes) bytes"
        if rates.count == 1, let rate = rates[0] { size += " at \(rate)" }
        return Figure(
            "bench-workers", title: "Time against the number of workers",
            caption: "The median time of one operation on \(size).", x: x,
            y: .init("seconds for \(size)", .logarithmic),
            .curves(Figure.Curve.emphasisingLowest(curves)))
    }

    /// Makes a figure with a curve of `value` for each sweep, and dashed reference curves of `limit`. With
    /// `isPrediction`, each sweep has its prediction as a reference. Otherwise each record has one reference, its
    /// memcpy, or with `drawsLinks` the rate of its modelled links.
    private static func figure(
        _ name: String, title: String, caption: String, y: String, _ sweeps: [BenchSweep],
        _ value: (StoredRecord.BenchRow) -> Double?, limit: (StoredRecord.BenchRow) -> Double?,
        isPrediction: Bool = false, drawsLinks: Bool = false
    ) -> Figure {
        let sweeps = sweeps.filter { !$0.points(value).isEmpty }
        let files = sweeps.map(\.file).distinct
        let names = sweeps.map(\.name).distinct
        let operations = sweeps.map { $0.rows[0].operation }.distinct
        let distances = sweeps.compactMap { $0.rows[0].distance }.distinct
        var curves: [Figure.Curve] = []
        for (index, sweep) in sweeps.enumerated() {
            // When two runs are compared, matching sweeps share a colour, and the first run is dotted.
            let series = files.count == 2 ? names.firstIndex(of: sweep.name) ?? index : index
            let file = files.count > 1 ? " (\(sweep.file))" : ""
            let color = Figure.Curve.color(ofSeries: series)
            var look = CurveLook(color: color, dash: files.count == 2 && sweep.file == files[0] ? 2 : 0)
            // When core distances are compared, the colour shows the operation and the dash pattern shows the distance.
            if files.count == 1, operations.count > 1, let distance = sweep.rows[0].distance {
                look = CurveLook(
                    color: Figure.Curve.color(ofSeries: operations.firstIndex(of: sweep.rows[0].operation) ?? 0),
                    dash: distances.firstIndex(of: distance) ?? 0)
            }
            curves.append(look.curve(sweep.name + file, sweep.points(value)))
            let limits = sweep.points(limit)
            let isFirstOfFile = index == 0 || sweeps[index - 1].file != sweep.file
            guard !limits.isEmpty, isPrediction || isFirstOfFile else { continue }
            // With several records, each record's memcpy curve takes the colour of that record's first curve.
            curves.append(
                Figure.Curve(
                    isPrediction ? sweep.name + file + ", predicted" : "memcpy" + file, limits,
                    color: isPrediction || files.count > 1 ? color : Figure.Curve.grey, isDashed: true))
            curves[curves.count - 1].isPrediction = isPrediction
        }
        let links = drawsLinks ? sweeps.filter { $0.linkBytesPerSecond != nil }.grouped(by: \.linkBytesPerSecond) : []
        for sweep in links.map({ $0[0] }) {
            let rate = sweep.linkBytesPerSecond ?? 0
            let name = "link, " + Quantity.bitRate(8 * rate)
            curves.append(
                Figure.Curve(name, sweep.points { _ in rate / 1e9 }, color: Figure.Curve.grey, isDashed: true))
        }
        let reference = links.isEmpty ? "memcpy, for comparison" : "the rate of the modelled link"
        let dashed = " Dashed: \(isPrediction ? "the switch model's prediction" : reference)."
        var figure = Figure(
            name, title: title, caption: caption + (curves.contains(where: \.isDashed) ? dashed : ""),
            x: .ofSizes(curves.flatMap(\.points).map(\.x)), y: .init(y, .logarithmic),
            .curves(curves))
        figure.showsContestants = true
        return figure
    }
}

/// The rows of one collective, codec or mailbox in one record, by increasing size.
private struct BenchSweep {
    let name: String
    let file: String
    /// Never empty. The rows agree in their contestant, N, bandwidth and distance, so the first stands for all.
    var rows: [StoredRecord.BenchRow]

    /// Nil unless the network is modelled, and has equal links.
    var linkBytesPerSecond: Double?

    var bitsPerSecond: Double? { rows[0].bitsPerSecond }
    var timesCodecAlone: Bool { rows[0].codec != nil && rows[0].algorithm == nil }

    /// Splits the records' rows into sweeps. A name can occur in two sweeps, so a new sweep begins whenever the size
    /// does not increase.
    static func all(_ records: [StoredRecord]) -> [BenchSweep] {
        zip(records, StoredRecord.shortNames(of: records)).flatMap { record, file in
            var sweeps: [BenchSweep] = []
            // For a file of tensors, use the totals, because the single tensors do not form a sweep of sizes.
            for row in record.content.totals ?? record.content.rows ?? [] {
                // Each latency is drawn like a file of its own.
                let file =
                    row.latencySeconds.map { (records.count > 1 ? file + ", " : "") + Quantity.seconds($0) } ?? file
                let alike = sweeps.indices.filter { sweeps[$0].rows[0].name == row.name && sweeps[$0].file == file }
                if let open = alike.first(where: { index in sweeps[index].rows.allSatisfy { $0.bytes < row.bytes } }) {
                    sweeps[open].rows.append(row)
                } else {
                    let name = row.name + (alike.isEmpty ? "" : " #\(alike.count + 1)")
                    let ofRecord = record.content.cost?.secondsPerMegabyte.flatMap { $0 > 0 ? 1e6 / $0 : nil }
                    let link = record.content.links == nil ? row.bitsPerSecond.map { $0 / 8 } ?? ofRecord : nil
                    sweeps.append(BenchSweep(name: name, file: file, rows: [row], linkBytesPerSecond: link))
                }
            }
            return sweeps
        }
    }

    /// The sweep without the collective in its name, if it has a codec. The table of exchanges names it so, too.
    var namedByCodec: BenchSweep {
        guard rows[0].codec != nil, let collective = rows[0].algorithm else { return self }
        let mark = rows.allSatisfy { $0.isWithinErrorLimit == false } ? rows[0].markOfError : ""
        return BenchSweep(
            name: String(name.trimmingPrefix(collective + " ")) + mark, file: file, rows: rows,
            linkBytesPerSecond: linkBytesPerSecond)
    }

    func points(_ value: (StoredRecord.BenchRow) -> Double?) -> [Figure.Point] {
        rows.compactMap { row in value(row).map { Figure.Point(row.bytes, $0) } }
    }
}

extension StoredRecord.BenchRow {
    /// The collective, mailbox or codec. A codec's full name may change with the size, so this has the given one.
    var contestant: String { [algorithm, mailbox, givenCodec ?? codec].compactMap(\.self).joined(separator: " ") }

    /// Whether every worker ends with the sum of all vectors, unlike in gossip or in a broadcast.
    fileprivate var isAllReduce: Bool {
        guard let name = algorithm.map({ SettingTree(parsing: $0).name }) else { return false }
        // With a codec, an all-gather gives each worker all terms of the sum.
        if name == Pattern.allGather.rawValue { return codec != nil }
        let patterns: [Pattern] = [.reduceScatter, .broadcast, .ringExchange]
        let otherExchanges = patterns.map(\.rawValue) + ["gossip", "barrier", "pairs"]
        return rho == nil && !otherExchanges.contains(name)
    }

    /// What follows the name of a codec that cannot win; otherwise empty.
    fileprivate var markOfError: String { isWithinErrorLimit == false ? " (error too large)" : "" }

    /// The name without the distance.
    fileprivate var operation: String {
        let count = algorithm == nil && workers == 1 ? nil : workers
        return contestant + (count.map { ", N = \($0)" } ?? "")
            + (bitsPerSecond.map { ", " + Quantity.bitRate($0) } ?? "")
    }

    fileprivate var name: String { operation + (distance.map { ", " + $0 } ?? "") }

    /// The bus bandwidth at the median time. A row's own rates may be those of the mean time.
    var medianBusBytesPerSecond: Double? {
        if mailbox != nil { return time.map { bytes / $0 } ?? bytesPerSecond }
        guard let busRate = busBytesPerSecond, let algorithmRate = algorithmBytesPerSecond, algorithmRate > 0,
            let time, time > 0
        else { return nil }
        let busFactor = busRate / algorithmRate
        return busFactor * bytes / time
    }
}
