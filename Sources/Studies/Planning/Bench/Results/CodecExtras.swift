// Chooses what the output of a benchmark of codecs may leave out if the screen is full.

import Benchmarks
import Compression

/// The parts of the output that may be left out.
struct CodecExtras {
    /// The table, which ends with a line for each of `totals`.
    let table: String
    let totals: [CodecTotal]
    let choices: CodecChoices?

    /// The parts in the order in which they are left out: first the codecs with the largest errors, then the remarks on
    /// tiny tensors, and last the codecs that are advised.
    func inOrder(mayOmitCodecs: Bool) -> [BenchmarkResult.Extra] {
        guard mayOmitCodecs else { return remarks }
        return codecs(isAdvised: false) + remarks + codecs(isAdvised: true)
    }

    private var remarks: [BenchmarkResult.Extra] {
        (choices?.remarksOnTinyTensors ?? []).map { (noun: "remark", text: BenchmarkResult.text(of: [$0])) }
    }

    /// The table's lines of the advised codecs or of the others, with the largest error first.
    private func codecs(isAdvised: Bool) -> [BenchmarkResult.Extra] {
        let advised = choices?.all.compactMap(\.best?.codec) ?? []
        let lines = table.split(separator: "\n").suffix(totals.count)
        let rows = zip(totals, lines).map { (total: $0, line: $1) }
        let byError = rows.sorted { $0.total.relativeError > $1.total.relativeError }
        let selected = byError.filter { advised.contains("\($0.total.configuration)") == isAdvised }
        return selected.map { (noun: "codec", text: "\($0.line)\n") }
    }
}
