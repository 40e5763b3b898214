// Makes the figures of benchmarks, which show time and bandwidth against the size of a vector. Any thread may use it.

extension ReportFigures {
    /// The non-empty figures for `bench collectives`, `bench codecs` and `bench mailboxes`.
    var benches: [Figure] {
        let rows = records.flatMap { $0.content.rows ?? [] }
        func rate(
            _ name: String, _ title: String, _ caption: String, ofCodecs: Bool,
            _ bytesPerSecond: (StoredRecord.BenchRow) -> Double?
        ) -> Figure {
            let own = rows.filter { ($0.codec != nil) == ofCodecs }
            return Self.figure(
                name, title: title, caption: caption + " Dashed: memcpy.", y: "GB/s", own,
                { bytesPerSecond($0).map { $0 / 1e9 } }, limit: { $0.copyBytesPerSecond.map { $0 / 1e9 } })
        }
        return [
            Self.figure(
                "bench-time", title: "Time against size",
                caption: "The median time of each collective or mailbox. Dashed: the switch model's prediction.",
                y: "seconds", rows, { $0.seconds?.p50Seconds }, limit: \.predictedSeconds, isPrediction: true),
            rate(
                "bench-bandwidth", "Bandwidth against size",
                "Bandwidth of mailboxes, and bus bandwidth of collectives as in nccl-tests.", ofCodecs: false
            ) { $0.busBytesPerSecond ?? ($0.mailbox != nil ? $0.bytesPerSecond : nil) },
            rate(
                "bench-encode", "Encoding against size", "Gigabytes of floats encoded per second.", ofCodecs: true,
                \.encodeBytesPerSecond),
            rate(
                "bench-decode", "Decoding against size", "Gigabytes of floats decoded per second.", ofCodecs: true,
                \.decodeBytesPerSecond),
        ].filter { !$0.isEmpty }
    }

    /// A curve of `value` for each collective, codec or mailbox, and dashed curves for the limits. The limit is memcpy,
    /// which is the same for all, or a prediction for each.
    private static func figure(
        _ name: String, title: String, caption: String, y: String, _ rows: [StoredRecord.BenchRow],
        _ value: (StoredRecord.BenchRow) -> Double?, limit: (StoredRecord.BenchRow) -> Double?,
        isPrediction: Bool = false
    ) -> Figure {
        var names: [String] = []
        for row in rows where value(row) != nil && !names.contains(row.name) { names.append(row.name) }
        let curves = names.enumerated().flatMap { index, name in
            func points(_ value: (StoredRecord.BenchRow) -> Double?) -> [Figure.Point] {
                rows.filter { $0.name == name }.compactMap { row in value(row).map { Figure.Point(row.bytes, $0) } }
            }
            let limits = Figure.Curve(
                isPrediction ? name + ", predicted" : "memcpy", isPrediction || index == 0 ? points(limit) : [],
                color: isPrediction ? index : 7, isDashed: true)
            return [Figure.Curve(name, points(value), color: index)] + (limits.points.isEmpty ? [] : [limits])
        }
        return Figure(
            name, title: title, caption: caption, x: .init("bytes", .logarithmic), y: .init(y, .logarithmic),
            .curves(curves))
    }
}

extension StoredRecord.BenchRow {
    fileprivate var name: String { codec ?? (algorithm ?? mailbox ?? "") + (workers.map { ", N = \($0)" } ?? "") }
}
