import Measurement
import Platform
import Reporting
import Testing

/// Tests what the tables of staleness say about the machine and the modelled network.
@Suite struct StalenessRemarksTests {
    /// A run in which worker k has 10 (k + 1) updates with a tau of `tau` + k.
    private func run(workers: Int, tau: UInt64) -> RunRecord {
        var run = record("asgd")
        run.settings.workers = workers
        let recorders = (0..<UInt64(workers)).map { rank in
            let recorder = StalenessRecorder()
            recorder.record(tau + rank, count: 10 * (rank + 1))
            return recorder
        }
        run.staleness = StalenessSummary(method: .exact, every: 1, recorders: recorders)
        return run
    }

    @Test func `a run with more workers than cores is marked in the table, and the mark is explained`() {
        var crowded = run(workers: 4, tau: 1)
        #expect(StalenessRemarks.text(on: [crowded]).isEmpty)
        crowded.staleness.takesTurns = true
        var table = StalenessTable(first: crowded, workers: [2, 4], marksTurns: true)
        #expect(table.line([run(workers: 2, tau: 1)]).hasPrefix("2   ") && table.line([crowded]).hasPrefix("4*  "))
        #expect(StalenessRemarks.text(on: [crowded]).hasPrefix("* more workers than cores"))
    }

    @Test func `a remark says from which N on the modelled server's ports limit tau`() {
        func modelled(workers: Int, tau: UInt64) -> RunRecord {
            var run = run(workers: 2, tau: tau)
            run.settings.workers = workers
            run.staleness.meanSecondsUnderWay = 1
            run.state([.hasServer])
            run.exchange = RunRecord.Exchange(
                collective: "server", codec: nil, errorFeedback: false, momentum: 0, nesterov: false, weightDecay: 0,
                clipNorm: nil, warmUpEpochs: 0, clock: "virtual", latencySeconds: 0, secondsPerMegabyte: 0, ports: nil,
                straggler: nil, computeSeconds: 1, computeWasMeasured: false)
            return run
        }
        #expect(StalenessRemarks.text(on: [modelled(workers: 8, tau: 6)]).isEmpty)
        let text = StalenessRemarks.text(on: [2, 8, 16].map { modelled(workers: $0, tau: 2) })
        #expect(text.hasPrefix("from N = 8 on, the modelled server's ports limit tau") && text.contains("--latency 0"))
        var plateau = [64, 256].map { modelled(workers: $0, tau: 51) }
        for index in plateau.indices { plateau[index].updates = 10_000 }
        plateau[0].exchange?.latencySeconds = 2e-6
        let remark = StalenessRemarks.text(on: plateau)
        #expect(remark.hasPrefix("from N = 64 on") && remark.contains("--ports pipelined raises this limit"))
    }

    @Test func `the details have tau by cache, who delayed whom between caches, and the wait for the lock`() {
        var run = run(workers: 3, tau: 2)
        run.staleness.delayedBy = [[0, 5, 15], [25, 0, 35], [30, 90, 0]]
        run.staleness.waitingForLock = StalenessParts.Mean(1.75, standardError: 0.25)
        run.staleness.note(
            (0..<3).map {
                Placement.Worker(
                    rank: $0, cpu: $0, core: $0, package: 0, node: 0, memoryNode: 0, replica: 0, cache: 6 + $0 / 2)
            }, cpuCount: 3)
        let text = TrainingTables.staleness(of: run)
        let lines = text.split(separator: "\n").map { $0.split(separator: " ").filter { !"░▒▓█".contains($0) } }
        #expect(lines.contains(["6", "2", "30", "2.667"]) && lines.contains(["7", "1", "30", "4.000"]), "\(text)")
        #expect(lines.suffix(2) == [["0", "1.00", "1.67"], ["1", "4.00", "0"]], "\(text)")
        #expect(text.contains("of the mean tau, 1.75 ± 0.25 arose while workers waited for the lock"), "\(text)")
        #expect(!text.contains("node"))
    }
}
