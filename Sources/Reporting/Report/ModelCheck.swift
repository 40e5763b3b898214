// Puts the modelled time of runs beside the time that they took across processes. Any thread may use it.

import Measurement
import Platform

/// Two groups of runs that differ only in their clocks.
struct ModelCheck {
    private static let ofClocks: [Setting] = [
        .clock, .ranksPerProcess, .compute, .fetchTime, .updateTime, .straggler, .codecTime, .ports, .network, .latency,
        .transferPerMb, .seed, "placement", RunIdentity.files,
    ]

    let modelled, measured: RunGroup

    static func all(in groups: [RunGroup]) -> [ModelCheck] {
        func on(_ clocks: String?...) -> [RunGroup] { groups.filter { clocks.contains($0.runs[0].identity?[.clock]) } }
        func key(_ group: RunGroup) -> RunIdentity? { group.runs[0].identity?.without(ofClocks) }
        let real = Dictionary(grouping: on("mpi"), by: key)
        return on("virtual", "wall").flatMap { own in
            real[key(own), default: []].map { ModelCheck(modelled: own, measured: $0) }
        }
    }

    private var cells: [String] {
        let times = [modelled, measured].map { Estimate($0.runs.map(\.seconds)) }
        let taus = [modelled, measured].map { $0.mean { $0.staleness.method == .off ? nil : $0.staleness.all.mean } }
        return [modelled.algorithm, "\(modelled.workers)"] + times.map { $0.text(ProgressAxis.seconds.text) }
            + [Quantity.number(times[1].mean / times[0].mean, digits: 3)]
            + taus.map { $0.map { Quantity.number($0.mean, digits: 3) } ?? "-" }
    }

    /// A section of the page; empty without such groups.
    static func section(for groups: [RunGroup]) -> String {
        let rows = all(in: groups).map(\.cells)
        let head = [
            "algorithm", "N", "modelled time", "measured time", "measured / modelled", "modelled tau", "measured tau",
        ]
        return rows.isEmpty ? "" : "<section><h2>Simulated and real</h2>\n" + HTML.table(head, rows) + "</section>\n"
    }
}
