import Measurement
import Platform
import Testing

@testable import Reporting

/// What a study says about the excess loss of N workers and its parts.
@Suite struct ExcessLossVerdictTests {
    private func run(_ repeats: [RunRecord.Repeat], workers: Int = 8, step: String? = nil) throws -> RunRecord {
        var run = try studiedRun("asgd", workers: workers)
        run.repeats = repeats
        run.varied = step.map { ["step-size": $0] }
        run.settings.stepSize = step ?? "0.1"
        return run
    }

    private func verdict(_ repeats: [RunRecord.Repeat]) throws -> String {
        try StalenessFindings([run(repeats)]).sentences[0].replacing(
            "With 8 workers, asgd ends at a test loss that", with: "X")
    }

    /// The intervals are exp(m ± 4.303 s), for the mean m of three logarithms and its standard error s.
    @Test(arguments: [
        (
            [1.19, 1.2, 1.21], "is 20% higher than one worker's (95% interval 18% to 23%)",
            "raises the loss by 20% (95% interval 18% to 23%)."
        ),
        (
            [0.79, 0.8, 0.81], "is 20% lower than one worker's (95% interval 17% to 22%)",
            "lowers the loss by 20% (95% interval 17% to 22%)."
        ),
        ([1.5, 1.5], "is 50% higher than one worker's", "raises the loss by 50%."),
        (
            [0.9999, 1.0001, 1.0001], "differs from one worker's by less than 0.04%",
            "costs less than 0.04% of the loss."
        ),
        ([1, 1, 1], "differs from one worker's by less than 0.01%", "costs less than 0.01% of the loss."),
        (
            [1.5], "is 50% higher than one worker's in a single run, without a standard error",
            "changes the loss by +50% in one repeat."
        ),
        (
            [1.1, 1.2, 1.3], "differs from one worker's by -2.7% to +47% (95% interval)",
            "changes the loss by -2.7% to +47% (95% interval). 3 repeats leave this undecided; raise --repeats."
        ),
    ])
    func `a verdict is a difference, a bound or undecided`(losses: [Double], whole: String, cost: String) throws {
        #expect(try verdict(losses.map { repeated($0, twin: 1) }) == "X \(whole). Staleness \(cost)")
    }

    @Test func `the whole excess loss leads, and only clear parts follow`() throws {
        let repeats = [0.11, 0.111, 0.109].map { repeated(0.1, twin: $0, oneWorker: 0.11, baseline: 0.04) }
        #expect(
            try verdict(repeats) == "X is 150% higher than one worker's. Shortening the steps raises the loss by 175%. "
                + "Staleness lowers the loss by 9.1% (95% interval 7% to 11%).")
        let ordered = try verdict([repeated(1, twin: 1, oneWorker: 0.5), repeated(1, twin: 1, oneWorker: 0.5)])
        #expect(ordered.contains(". The order of the rows raises the loss by 100%. Staleness costs less"))
    }

    @Test func `the table, its row and the record pool the repeats of all seeds`() throws {
        let seeds = try [[0.52, 0.54], [0.56, 0.58]].map { try run($0.map { repeated($0, twin: 0.5, baseline: 0.25) }) }
        let series = StudiedConfig(seeds)
        #expect(cells(StudyTable(excessLossesOf: [series]).text).joined().contains("8|0.54955|+120% ± 5|+10% ± 3"))
        let row = StudyRow(series)
        #expect(row.repeats == 4 && row.rowOrderPercent == 0 && abs((row.shorterStepsPercent ?? 0) - 100) < 1e-6)
        #expect(abs((row.pricePercent ?? 0) - 119.818) < 1e-3 && abs((row.stalenessCostPercent ?? 0) - 9.909) < 1e-3)
        let cost = try #require(ConfigCost(series))
        #expect(try cost.pairs == 4 && abs(try #require(cost.staleness?.standardError) - 0.0129099) < 1e-6)
    }

    @Test func `the losses and speeds of the table are those of its excess loss and speed-up`() throws {
        var single = try studiedRun("asgd", workers: 1, loss: 1)
        single.speedUp = RunRecord.SpeedUp(inUpdatesPerSecond: 1)
        single.speedUp?.inRowsPerSecond = 1
        let repeats = [(93.0, 1.0), (60, 4)].map { speed, loss in
            RunRecord.Repeat(
                stale: result(2 * loss, rowsPerSecond: speed), twin: nil, oneWorker: result(1, rowsPerSecond: 100),
                baseline: result(loss))
        }
        let rows = try StudyReport([single, run(repeats)]).rows
        #expect(rows.map { ($0.loss ?? 0).rounded() } == [2, 4] && abs((rows[1].pricePercent ?? 0) - 100) < 1e-6)
        let speedUp = (0.93 * 0.6).squareRoot()
        #expect(abs((rows[1].speedUp ?? 0) - speedUp) < 1e-9)
        #expect(abs((rows[1].updatesPerSecond ?? 0) / (rows[0].updatesPerSecond ?? 1) - speedUp) < 1e-9)
    }

    @Test(arguments: [(3.0, true), (1.5, false)]) func `without repeats, only equally long runs have an excess loss`(
        epochs: Double, hasExcessLoss: Bool
    ) throws {
        let runs = try [(1, 1.0, 3), (8, 1.5, epochs)].map { workers, loss, epochs in
            var run = try studiedRun("asgd", workers: workers)
            run.points[run.points.count - 1].loss = loss
            run.points[run.points.count - 1].epoch = epochs
            return run
        }
        #expect(StudyReport(runs).rows[1].pricePercent?.rounded() == (hasExcessLoss ? 50 : nil))
    }

    @Test func `a negative loss has no excess loss`() throws {
        #expect(
            try verdict([repeated(-1, twin: -2), repeated(-1, twin: -2)]).hasSuffix(
                "a negative loss has no percentage."))
    }

    @Test(arguments: [
        (1.0, 1.0, true), (Double.infinity, Double.infinity, false), (1, Double.infinity, false), (50, 1, false),
    ]) func `staleness is blamed for a divergence only if training works without it`(
        twin: Double, alone: Double, isBlamed: Bool
    ) throws {
        let end =
            isBlamed
            ? ". Staleness is the cause: no twin with fresh gradients diverged."
            : ", but training fails without staleness, too."
        let text = try verdict([repeated(.infinity, twin: twin, oneWorker: alone), repeated(1, twin: 1)])
        #expect(text == "With 8 workers, asgd diverged in 1 of 2 repeats" + end)
    }

    @Test(arguments: [0.03, nil]) func `lost writes are named as part of the cost`(share: Double?) throws {
        var run = try run([repeated(1, twin: 1), repeated(1, twin: 1)])
        run.staleness.lostUpdateRate = share
        run.staleness.lostUpdateSamples = share == nil ? 0 : 100
        #expect(StalenessFindings([run]).sentences[0].contains("Staleness, with lost writes, costs"))
    }

    /// The step sizes are 0.1, 0.2 and 0.4. One worker ends at 3, 2 and 1, and so does each twin.
    @Test(arguments: [
        ([3, 2.01, 4], "Staleness costs less than 1% of the loss up to step size 0.2."),
        ([3, 2.01, .infinity], "Staleness costs less than 1% of the loss up to step size 0.2."),
        ([3.3, 2.01, 4], "The list does not bracket the step size at which staleness costs 1%; add smaller ones."),
    ]) func `a list of step sizes compares the best with the best`(losses: [Double], limit: String) throws {
        let runs = try zip(["0.1", "0.2", "0.4"], zip(losses, [3.0, 2, 1])).reversed().map { step, both in
            try run([repeated(both.0, twin: both.1), repeated(both.0, twin: both.1)], step: step)
        }
        #expect(
            StalenessFindings(runs).answer == [
                "With 8 workers, asgd does best at step size 0.2, and one worker at 0.4 (the largest tried). "
                    + "At these steps, its test loss is 101% higher than one worker's. " + limit
            ])
    }

    @Test func `step sizes whose runs differ in length are not ranked by their losses`() throws {
        var runs = try [("0.1", 12.0), ("0.2", 1)].map { step, epochs in
            var stale = result(1 / epochs)
            stale.epochs = epochs
            let repeated = RunRecord.Repeat(stale: stale, twin: stale, oneWorker: stale, baseline: stale)
            return try run([repeated, repeated], step: step)
        }
        runs[0].updatesToTarget = 600
        runs[1].updatesToTarget = 50
        #expect(StalenessFindings(runs).answer[0].contains("soonest at step size 0.2 (the largest tried), after 50 "))

        for index in runs.indices { runs[index].updatesToTarget = nil }
        let findings = StalenessFindings(runs)
        #expect(findings.bestSteps[0].best == nil && findings.bestSteps[0].excessLoss == nil)
        #expect(findings.answer[0].contains("so their losses cannot be compared"))
    }

    @Test(arguments: [["0.1", "0.1*cosine"], ["auto", "pilot"]])
    func `steps with different schedules have no order`(steps: [String]) throws {
        let runs = try steps.map { try run([repeated(1, twin: 1), repeated(1, twin: 1)], step: $0) }
        let answer = StalenessFindings(runs).answer[0]
        #expect(answer.contains("does best at") && !answer.contains("tried") && !answer.contains("bracket"))
    }

    @Test func `a baseline that diverges gives no excess loss, and its repeats are counted`() throws {
        let repeats = [1, Double.infinity, 1].map { repeated(1, twin: 1, baseline: $0) }
        #expect(try verdict(repeats).contains("one worker diverged in 1 of 3 repeats."))
    }

    @Test func `a loss of 0 gives no percentage`() throws {
        let repeats = [repeated(0.25, twin: 0), repeated(0.25, twin: 0)]
        #expect(try verdict(repeats).hasSuffix("some runs reach a loss of 0, which has no percentage."))
        let row = try StudyReport([run(repeats)]).rows[0]
        #expect(row.pricePercent == nil && row.stalenessCostPercent == nil)

        let swept = try StalenessFindings(["0.1", "0.2"].map { try run(repeats, step: $0) })
        #expect(swept.bestSteps[0].excessLoss == nil && swept.answer[0].contains("cannot be compared"))
    }

    @Test func `a list whose steps are all harmless brackets nothing`() throws {
        let runs = try ["0.1", "0.2"].map { try run([repeated(1, twin: 1), repeated(1, twin: 1)], step: $0) }
        #expect(StalenessFindings(runs).answer[0].hasSuffix("add larger ones."))
    }

    @Test func `the figure marks only the configurations whose workers lacked cores`() throws {
        let runs = try [(2, "0.1"), (2, "0.2"), (8, "0.1"), (8, "0.2")].map { workers, step in
            var run = try run([repeated(1.1, twin: 1), repeated(1.2, twin: 1)], workers: workers)
            run.settings.stepSize = step
            run.settings.options?["step-size"] = step
            run.settings.options?["workers"] = "\(workers)"
            run.staleness.takesTurns = workers == 8
            return run
        }
        let text = try JSONOutput.text(
            of: HeadedRecord(environment: RunEnvironment(seed: nil), body: RunRecords(runs, isList: true)))
        let figure = try figures(files: [("study.json", text)]).stalenessCost
        #expect(figure.table?.matches(of: /,(\d),0\.\d,2,0,true,/).map(\.1) == ["8", "8"])
        #expect(figure.curves.map { $0.label.hasSuffix("(waited for cores)") } == [false, true])
    }

    @Test(arguments: ["own", "shared"]) func `separate optimizer states are named as a part of the excess loss`(
        state: String
    )
        throws
    {
        var run = try run([1, 1].map { repeated($0, twin: 1, oneWorker: 0.8) })
        run.figures["optimizerState"] = state
        let cause =
            state == "own"
            ? "A separate optimizer state for each worker, together with the order of the rows,"
            : "The order of the rows"
        #expect(StalenessFindings([run]).sentences[0].contains("\(cause) raises the loss by 25%."))
        #expect(StudyReport([run]).rows[0].hasSeparateStates == (state == "own" ? true : nil))
    }
}
