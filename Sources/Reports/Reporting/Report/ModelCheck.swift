// Compares the modelled time of runs with the time that they really took across processes.

import Measurement
import Platform
import Writers

/// A group of modelled runs and a group of real ones. They can be compared if they differ only in their clocks.
struct ModelCheck {
    /// The settings in which a modelled run and a real one may differ.
    static let clockSettings: [Setting] = [
        .clock, .ranksPerProcess, .compute, .fetchTime, .updateTime, .straggler, .codecTime, .ports, .network, .latency,
        .transferPerMb, .seed, "placement", RunIdentity.files,
    ]

    let modelled, measured: RunGroup

    /// All pairs of a modelled group and a real one.
    private static func pairs(in groups: [RunGroup]) -> [ModelCheck] {
        func withClock(_ clocks: String?...) -> [RunGroup] {
            groups.filter { clocks.contains($0.runs[0].identity?[.clock]) }
        }
        let real = withClock("mpi")
        return withClock("virtual", "wall").flatMap { group in real.map { ModelCheck(modelled: group, measured: $0) } }
    }

    /// The pairs that can be compared.
    static func all(in groups: [RunGroup]) -> [ModelCheck] { pairs(in: groups).filter(\.differences.isEmpty) }

    /// The settings in which the two groups differ, apart from the clock. It does not matter whether a step size was
    /// tuned or given. The values actually used are compared, because defaults may depend on the clock or the version.
    private var differences: [Setting] {
        RunIdentity.differences(
            among: [modelled.runs[0], measured.runs[0]].compactMap { run in
                var identity = run.identity?.without(
                    Self.clockSettings + ["tune", "tune-by", RunIdentity.keepsSchedule, RunIdentity.shareOfUsualBatch]
                        + [RunIdentity.methods])
                identity?[.stepSize] = run.settings.stepSize
                identity?[.collective] = run.exchange?.collectiveOfSums ?? run.exchange?.collective
                identity?[.codec] = run.exchange?.codec ?? run.identity?[.codec]
                identity?[.batchSize] = "\(run.settings.batchSize)"
                return identity
            })
    }

    /// The pair's line in the table of `section`.
    private var cells: [String] {
        let times = [modelled, measured].map { Estimate($0.runs.map(\.seconds)) }
        func meanTau(of run: RunRecord) -> Double? { run.staleness.method == .off ? nil : run.staleness.all.mean }
        let taus = [modelled, measured].map { $0.mean(meanTau) }
        return [modelled.algorithm, "\(modelled.workers)"] + times.map { $0.text(ProgressAxis.seconds.text) }
            + [Quantity.number(times[1].mean / times[0].mean, digits: 3)]
            + taus.map { $0.map { Quantity.number($0.mean, digits: 3) } ?? "-" }
    }

    /// A section of the page; empty unless there are runs of both kinds.
    static func section(for groups: [RunGroup]) -> String {
        let rows = all(in: groups).map(\.cells)
        let head = [
            "algorithm", "N", "modelled time", "measured time", "measured / modelled", "modelled tau", "measured tau",
        ]
        guard let fewest = pairs(in: groups).map(\.differences).min(by: { $0.count < $1.count }) else { return "" }
        let note =
            rows.isEmpty
            ? "The times cannot be compared, because the runs also differ in: \(fewest.map(\.name).joined(separator: ", "))."
            : "The model counts only gradients, coding and messages, on idle cores. If these are short, real runs take longer and have another tau."
        return "<section><h2>Modelled and measured</h2>\n" + (rows.isEmpty ? "" : HTML.table(head, rows))
            + "<p>\(HTML.escaped(note))</p></section>\n"
    }
}
