import Experiments
import Foundation
import Measurement
import Messaging
import Planning
import Platform
import Preparation
import Reporting
import SwitchModel
import Synchronization
import Testing
import Training

/// The algorithms of a study that names none, and the runs that measure its distributions.
@Suite struct DefaultStudyTests {
    private let workspace = try! Workspace()
    private let virtual = "--clock virtual --compute 1ms --latency 0 --bandwidth 100000Gbps"

    init() throws { try workspace.write("data", sampleRows(512)) }

    /// The runs, and the output with the notes in one line.
    private func study(_ options: String) throws -> (runs: [RunRecord], text: String) {
        let outcome = try workspace.relaxed("staleness data \(options) --json record")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let text = (outcome.errors + outcome.output).split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return (try RunRecords.runs(in: workspace.folder.path + "/record"), text)
    }

    @Test func `all three families run, with one batch size`() throws {
        let runs = try study("--workers 1,2 --epochs 1 --repeats 0").runs
        #expect(Set(runs.map(\.settings.algorithm)) == ["asgd", "hogwild", "ad-psgd"] && runs.count == 6)
        #expect(
            runs.allSatisfy { $0.settings.batchSize == 1 && $0.isOnlyTimed == ($0.settings.algorithm == "ad-psgd") })
    }

    @Test func `gossip gets only its tau and its speed, unless it is named`() throws {
        let options = "--workers 1,4 --epochs 1 --repeats 2 \(virtual)"
        let (runs, text) = try study(options)
        let gossip = try #require(StudyReport(runs).rows.last)
        #expect(gossip.algorithm == "ad-psgd" && gossip.meanTau != nil && gossip.speedOverBaseline != nil)
        #expect(gossip.sooner == nil && gossip.pricePercent == nil && gossip.repeats == 1)
        #expect(text.contains("not tested") && !text.contains("unknown"), "\(text)")
        let others = StudyReport(runs).rows.prefix(2).map(\.rowsToTarget)
        #expect(try StudyReport(study("--algorithm asgd \(options)").runs).rows.map(\.rowsToTarget) == others)
        let advice = "--algorithm asgd,ad-psgd --batch-size 1"
        #expect(try study(options + " --details").text.contains("To test ad-psgd, too: \(advice)"))
        #expect(try StudyReport(study("\(advice) \(options)").runs).rows.last?.baseline != nil)
    }

    @Test(arguments: [
        ("--momentum 0.5", "it cannot use --momentum"), ("--budget 1ms", "it is too slow for the --budget"),
        ("--step-size 0.1,0.2", "with several step sizes it runs only if --algorithm names it"),
    ]) func `gossip is left out with one line`(option: String, reason: String) throws {
        let (runs, text) = try study("--workers 1,2 --epochs 1 --repeats 1 \(option) \(virtual)")
        #expect(runs.allSatisfy { $0.settings.algorithm == "asgd" })
        #expect(text.ranges(of: "ad-psgd").count == 1 && text.contains("ad-psgd is left out, because \(reason)"))
    }

    @Test func `a study that is resumed with a smaller budget keeps its gossip`() throws {
        let options = "--workers 1,2 --epochs 1 --repeats 1 \(virtual) --resume"
        #expect(try study(options).runs.count == 4 && study("\(options) --budget 1ms").runs.count == 4)
    }

    @Test func `a distribution has a run of its own, without its start-up`() throws {
        let (runs, text) = try study("--algorithm asgd --workers 1,8 --step-size 0.1 --repeats 0 --details \(virtual)")
        #expect(runs.map(\.updatesOfTauRun) == [nil, 100_000] && runs[1].updates == 5 * 512)
        let tau = runs[1].staleness.all
        #expect(tau.histogram == [[7, tau.count]] && tau.count > 99_900 && runs[1].staleness.fit != nil)
        #expect(text.contains("The histogram has \(Quantity.grouped(tau.count)) updates."), "\(text)")
    }

    @Test func `a quick study leaves out the start-up, too`() throws {
        let run = try study("--algorithm asgd --workers 8 --quick \(virtual)").runs[0]
        #expect(run.updatesOfTauRun == nil && run.staleness.all.histogram.map { $0[0] } == [7])
    }

    @Test func `given epochs count every update of the run itself`() throws {
        let run = try study("--algorithm asgd --workers 8 --epochs 1 --repeats 0 \(virtual)").runs[0]
        #expect(
            run.updatesOfTauRun == nil && run.staleness.all.count == 512 && run.staleness.all.histogram[0] == [0, 1])
    }

    /// The clock requests the stop. Wherever that happens after the distributions, the result has them.
    @Test func `a study that is stopped while it tunes shows its distributions`() throws {
        var request = StalenessRequest(DataPlan(path: workspace.folder.path + "/data"))
        request.workers = [2, 4]
        request.repeats = 0
        request.budgetSeconds = 1
        request.options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 8e-8))
        request.options.clock.computeSeconds = 1e-3
        let stop = StopRequest()
        let ticks = steppingClock(by: 1e-6)
        let lastReading = Mutex(Double.infinity)
        request.now = {
            let now = ticks()
            if now > lastReading.withLock({ $0 }) { stop.request() }
            return now
        }
        // Each of the four runs that measure tau reads the clock once, and each batch of trials at least once.
        let result = try StalenessRequest.run([request], stop: stop) { _ in
            lastReading.withLock { $0 = ticks() + 6e-6 }
        }
        #expect(result.records.allSatisfy { $0.status == .interrupted })
        #expect(result.rows.compactMap(\.meanTau).prefix(2) == [1, 3], "\(result)")
    }
}
