// Explains the values of a staleness table that a reader could misread.

package import Measurement
import Platform

/// The lines below a table of staleness.
package enum StalenessRemarks {
    /// The mark after a worker count that exceeds the number of cores.
    package static let oversubscriptionMark = "*"

    package static func text(on records: [RunRecord]) -> String {
        onTau(of: records) + (busyMachine(during: records).map { $0 + "\n" } ?? "")
    }

    /// The lines on why tau is not that of N free cores.
    static func onTau(of records: [RunRecord]) -> String {
        [onTakingTurns(records), onBusyPorts(records)].compactMap { $0.map { $0 + "\n" } }.joined()
    }

    /// Options for a network so fast that the modelled server's port is never busy.
    private static var freePortOptions: String {
        "\(Setting.latency) 0 \(Setting.bandwidth) 100000Gbps \(Setting.compute) 1ms"
    }

    private static func onTakingTurns(_ records: [RunRecord]) -> String? {
        guard records.contains(where: \.workersTookTurns) else { return nil }
        return "\(oversubscriptionMark) more workers than cores took turns: this is not the tau or loss of N cores"
    }

    static func busyMachine(during records: [RunRecord]) -> String? {
        let warning = records.lazy.compactMap { RunWarnings.busyMachine(during: [$0]) }.first
        return warning.map { (records.count > 1 ? "in some runs, " : "") + $0 }
    }

    /// The remark that the server's ports limit tau in some runs; nil if they do not. A worker that queues for a port
    /// has not read the model yet, so its wait adds nothing to tau.
    private static func onBusyPorts(_ records: [RunRecord]) -> String? {
        /// Whether the mean tau of a run with a server is below this share of N - 1, which N busy workers would have.
        func hasTau(_ record: RunRecord, below share: Double) -> Bool {
            // An algorithm's own bound lowers tau, so a low tau does not point to the ports.
            if record.has(.boundsStaleness) { return false }
            let staleness = record.staleness
            let isLongEnough = record.updatesOfTauRun ?? record.updates > 8 * record.settings.workers
            let appliesAllGradients = record.exchange?.droppedGradients == nil
            let hasModelledClock = staleness.meanSecondsUnderWay != nil
            return record.has(.hasServer) && appliesAllGradients && hasModelledClock && isLongEnough
                && staleness.all.mean < share * Double(record.settings.workers - 1)
        }
        // A slightly lower tau can have other causes. It counts only beside a run that the ports clearly limit.
        guard records.contains(where: { hasTau($0, below: 0.75) }) else { return nil }
        let limited = records.filter { hasTau($0, below: 0.9) }
        let fewestWorkers = limited.map(\.settings.workers).min() ?? 1
        // Pipelined ports are free during the latency, so they help only if there is one.
        let pipeliningHelps = limited.contains { record in
            let latency = record.exchange?.latencySeconds ?? 0
            return record.exchange?.ports != "pipelined" && latency > 0
        }
        let withReadSetting = limited.map(\.settings).first { $0.algorithmSettings?["read"] != nil }
        return
            "from N = \(fewestWorkers) on, the modelled server's ports limit tau, because workers queue before they read; "
            + (pipeliningHelps ? "\(Setting.ports) pipelined raises this limit, " : "")
            + "\(freePortOptions) removes \(pipeliningHelps ? "it" : "this limit")"
            + (withReadSetting.map { ", and \($0.algorithmName):read=asked makes them read before they queue" } ?? "")
    }

    /// The step sizes that tuning has found, by algorithm and N.
    package static func tunedStepSizes(of records: [RunRecord]) -> String {
        records.filter(\.isTuned).grouped(by: \.variantName).map { runs in
            let steps = runs.map { run in
                let momentum = run.tuning?.momentum.map { " with Nesterov momentum \($0)" } ?? ""
                let share = run.tuning?.denseShare.map { " with dense share \($0)" } ?? ""
                return "\(run.settings.stepSize)\(momentum)\(share) (N = \(run.settings.workers))"
            }.distinct
            return "\(runs[0].variantName): tuned step size \(steps.joined(separator: ", "))\n"
        }.joined()
    }

    /// A line for each algorithm whose batch size was not the same for all N.
    package static func batchSizes(of records: [RunRecord]) -> String {
        records.map(\.variantName).distinct.map { name in
            let runs = records.filter { $0.variantName == name && $0.defaults?.hasAutomaticAlgorithm != true }
            let settings = runs.map(\.settings)
            let deviating = settings.filter { $0.batchSize != settings[0].batchSize }.map {
                "\($0.batchSize) at N = \($0.workers)"
            }
            return deviating.isEmpty
                ? ""
                : "\(name): a worker's rows limit the batch size to \(deviating.distinct.joined(separator: ", "))\n"
        }.joined()
    }

    /// A line on the runs of a sweep whose automatic step size was lowered for their delay; empty if there are none.
    package static func stepSizes(of records: [RunRecord]) -> String {
        let limited = records.filter(\.hasStepLimitForStaleness)
        guard let largest = limited.max(by: { $0.settings.workers < $1.settings.workers }) else { return "" }
        let counts = Set(limited.map(\.settings.workers)).sorted()
        let workerRange = counts.count == 1 ? "N = \(counts[0])" : "N = \(counts[0]) to \(largest.settings.workers)"
        return
            "the default step size was lowered for the delay at \(workerRange), down to \(largest.settings.stepSize)\n"
    }
}

extension RunRecord {
    /// Whether the run had more workers than cores.
    package var workersTookTurns: Bool { staleness.takesTurns == true }
}
