// Makes the figures of `relaxed machine --measure-latency`.

import Platform
import Writers

extension ReportFigures {
    /// A matrix for each record with latencies: `latency`, then `latency-2` and so on.
    var latencies: [Figure] {
        let measured = zip(records, StoredRecord.shortNames(of: records)).compactMap { record, file in
            record.content.latency.map { (latency: $0, file: file) }
        }
        return measured.enumerated().map { index, record in
            let cpus = record.latency.cpus
            let seconds = record.latency.seconds
            let nanoseconds = seconds.map { row in row.map { 1e9 * $0 } }
            let axis = cpus.elementsEqual(cpus.indices) ? "CPU" : "rank in the placement"
            var figure = Figure(
                index == 0 ? "latency" : "latency-\(index + 1)",
                title: "Latency between cores" + (measured.count > 1 ? " (\(record.file))" : ""),
                caption: "Nanoseconds that a cache line takes from one CPU to another. "
                    + "Blocks along the diagonal are CPUs that share an L3 cache or a socket.",
                x: .init(axis + " (colour: nanoseconds)"), y: .init(axis), .matrix(nanoseconds))
            let csvLines = zip(cpus, seconds).flatMap { from, row in
                zip(cpus, row).map { to, time in CSVRow.text([from, to, time]) }
            }
            figure.table = CSVRow.text(["fromCPU", "toCPU", "seconds"]) + csvLines.joined()
            return figure
        }
    }
}
