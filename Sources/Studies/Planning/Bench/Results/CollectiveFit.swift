// Fits a network to the times of a collective. The main thread uses this code.

import Benchmarks
import Reporting
import SwitchModel

/// Latency and transfer time fitted to one algorithm's times, or the reason why there is no fit.
struct CollectiveFit: Encodable {
    let algorithm: SweptCollective
    let workers: Int
    /// The distance between the ranks' cores; nil unless distances are compared.
    let distance: String?
    let fit: FittedNetwork?
    let reason: String?

    /// Fits the rows of one algorithm, which are in ascending order of size.
    init(of allRows: [CollectiveRow], ports: PortSemantics, isOverMPI: Bool = false) {
        let algorithm = allRows[0].algorithm
        let workers = allRows[0].workers
        // Over MPI, fit only the smallest and largest sizes. On real networks, buffers and protocol switches make the
        // middle sizes deviate from any straight line.
        func isSmall(_ row: CollectiveRow) -> Bool { row.bytes <= max(256, allRows[0].bytes) }
        func isLarge(_ row: CollectiveRow) -> Bool { 16 * row.bytes >= allRows[allRows.count - 1].bytes }
        let rows = isOverMPI ? allRows.filter { isSmall($0) || isLarge($0) } : allRows
        let samples: [NetworkFit.Sample] =
            algorithm.hasClosedForm ? rows.compactMap { Self.sample(of: $0, ports: ports, isOverMPI: isOverMPI) } : []
        self.algorithm = algorithm
        self.workers = workers
        distance = rows.first?.distance
        fit = FittedNetwork(samples)
        reason =
            if fit != nil { nil } else if !algorithm.hasClosedForm {
                "its time has no closed form"
            } else if samples.count < rows.count {
                "with \(workers) workers and \(ports.rawValue) ports its closed form is not linear in "
                    + "latency and transfer time"
            } else if workers == 1 { "one worker sends no messages" } else {
                "the sizes cannot separate latency from transfer time"
            }
    }

    /// The row's time, with the latencies and megabytes in the formula for that time. Nil if the formula is not linear.
    private static func sample(of row: CollectiveRow, ports: PortSemantics, isOverMPI: Bool) -> NetworkFit.Sample? {
        let algorithm = row.algorithm
        let workers = row.workers
        let seconds = row.done.p50Seconds
        let megabytes = Double(row.bytes) / 1e6
        if let groups = row.groups {
            // A ring of n ranks takes 2 (n - 1) steps. The rings within and between the groups together move as many
            // bytes as a single ring.
            let steps = 2 * (workers / groups + groups - 2)
            let share = algorithm.busFactor(workers: workers)
            return NetworkFit.Sample(seconds: seconds, latencies: Double(steps), megabytes: share * megabytes)
        }
        // On a ring of two workers, each has one neighbour and sends one message.
        let isPair = algorithm == .pairs || algorithm.pattern == .ringExchange && workers == 2
        guard !isPair, let pattern = algorithm.pattern ?? (isOverMPI ? .multiServer : nil) else {
            // In shared memory, `direct` also counts as one message of the vector's size.
            return NetworkFit.Sample(seconds: seconds, latencies: 1, megabytes: megabytes)
        }
        return NetworkFit.Sample(
            seconds: seconds, pattern: pattern, workers: workers, megabytes: megabytes, ports: ports)
    }

    func line(namingWorkers: Bool) -> String {
        let name = algorithm.name + (namingWorkers ? ", N = \(workers)" : "") + (distance.map { ", " + $0 } ?? "")
        guard let fit else { return "no fit of \(name): \(reason ?? "")" }
        let latency = Quantity.seconds(fit.latencySeconds)
        let transfer = Quantity.seconds(fit.secondsPerMegabyte)
        return "fit of \(name): t_latency \(latency), t_transfer \(transfer) per MB, "
            + "residual \(Quantity.percent(fit.relativeResidual))"
            + (fit.latencySeconds == 0 ? "; these sizes do not show the latency" : "")
    }
}

/// A `NetworkFit` without negative constants.
struct FittedNetwork: Encodable {
    private(set) var latencySeconds: Double
    private(set) var secondsPerMegabyte: Double
    private(set) var relativeResidual: Double

    /// Caches make real times bend, so the best line can have a negative constant. That constant is then 0, and the other
    /// is fitted alone.
    init?(_ samples: [NetworkFit.Sample]) {
        guard let unconstrained = NetworkFit(samples) else { return nil }
        latencySeconds = unconstrained.latencySeconds
        secondsPerMegabyte = unconstrained.secondsPerMegabyte
        relativeResidual = unconstrained.relativeResidual
        let hasLatency = latencySeconds >= 0
        if hasLatency && secondsPerMegabyte >= 0 { return }
        // The relative errors are `constant * term - 1`. Their squares are smallest for sum(term) / sum(term^2).
        let terms = samples.filter { $0.seconds > 0 }.map { (hasLatency ? $0.latencies : $0.megabytes) / $0.seconds }
        let constant = terms.reduce(0, +) / terms.reduce(0) { $0 + $1 * $1 }
        latencySeconds = hasLatency ? constant : 0
        secondsPerMegabyte = hasLatency ? 0 : constant
        let errors = terms.map { constant * $0 - 1 }
        relativeResidual = (errors.reduce(0) { $0 + $1 * $1 } / Double(errors.count)).squareRoot()
    }

    /// The latency and the bandwidth as the options take them, such as `62.1us` and `95.6Mbps`.
    var texts: (latency: String, bandwidth: String) {
        let bits = 8e6 / secondsPerMegabyte
        let (unit, name) = bits < 1e9 ? (1e6, "Mbps") : (1e9, "Gbps")
        return (Quantity.plain(latencySeconds * 1e6, digits: 3) + "us", Quantity.plain(bits / unit, digits: 3) + name)
    }
}
