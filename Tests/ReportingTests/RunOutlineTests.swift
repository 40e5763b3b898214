import Measurement
import Reporting
import Testing

/// The labelled lines with which `train` ends.
@Suite struct RunOutlineTests {
    /// The lines above the table of tau, with continued lines joined.
    private func lines(of run: RunRecord) -> [String] {
        let head = TrainingTables.outline(of: run).split(separator: "\n\n")[0]
        return cells(String(head).replacing("\n" + String(repeating: " ", count: 11), with: " "))
    }

    @Test func `a plain run has five lines`() {
        #expect(
            lines(of: record()) == [
                "result|loss 0.25000, accuracy 0.75000 on the training rows",
                "training|completed after 2 s: 1.00 k updates/s",
                "algorithm|sgd, batch size 1, seed 1",
                "step size|0.5",
                "workers|1",
            ])
    }

    @Test func `the result is that of the kept model, and a modelled network has lines of its own`() throws {
        let run = try knownRun()
        let expected = [
            "result|test loss 0.32000, accuracy 0.76000, AUC 0.86000; kept the model of epoch 3.00",
            "algorithm|asgd, batch size 16, momentum 0.9, weight decay 0.002, gradients clipped to 2.5, "
                + "warm-up 0.75 epochs, seed 77; started from the model first.model",
            "step size|0.125; from theorem 4.2.2",
            "workers|2",
            "exchange|server, codec sign with error feedback",
            "iteration|3.30 ms (predicted 2.90 ms), 2.00 KiB in 6.5 messages; compression ratio 28.4; "
                + "250 gradients dropped (10.0%)",
            "note|a note",
            "note|recording staleness takes 3.1% of throughput (quartiles 2.2% to 4.7% over 25 pairs of passes)",
        ]
        let found = lines(of: run)
        #expect(expected.filter { !found.contains($0) } == [], "\(found)")
        #expect(found.contains { $0.hasPrefix("clock|seconds are modelled time") })
        #expect(TrainingTables.outline(of: run).split(separator: "\n").allSatisfy { $0.count <= 80 })
    }

    @Test func `a choice gets its summary, and the details keep its whole text`() {
        var run = record()
        run.add(AlgorithmFigure("search", 1, text: "a long search").summarised(under: .stepSize, as: "searched"))
        run.add(AlgorithmFigure("count", 1, text: "a long count").summarised(under: .workers, as: nil))
        run.add(AlgorithmFigure("copies", 1).summarised(under: .layout, as: "two copies"))
        run.add(AlgorithmFigure("own", 1, text: "an own remark"))
        #expect(
            lines(of: run).suffix(4) == [
                "step size|0.5; searched", "workers|1", "layout|two copies", "note|an own remark",
            ])
        #expect(TrainingTables.summary(of: run).contains("a long search\na long count\nan own remark\n"))
    }

    @Test func `an algorithm without batches shows no batch size`() throws {
        let run = try knownRun { run in
            run.settings.algorithm = "gd"
            run.state([.usesAllRows])
        }
        #expect(lines(of: run).contains { $0.hasPrefix("algorithm|gd, momentum") })
    }

    @Test func `a continued model gets only a share of the pilot's step size`() {
        var pilot = PilotResult()
        pilot.trials = [PilotResult.Trial(stepSize: 2, heldOutLoss: 1)]
        var run = record()
        run.add(pilot.figure(repeatedBy: "--step-size 0.5", share: 0.25))
        #expect(lines(of: run).contains("step size|0.5; 0.25 times a pilot's choice for a new model"))
        let words = TrainingTables.summary(of: run).split(whereSeparator: \.isWhitespace).joined(separator: " ")
        #expect(words.contains("for a new model; the saved model continues with 0.25 times that step size"))
    }

    @Test func `the optimizer and a line search are named`() {
        var run = record()
        run.add(AlgorithmFigure("optimizer", "adam"))
        run.add(AlgorithmFigure("warmUpSteps", 3))
        run.settings.options = ["line-search": ""]
        #expect(
            lines(of: run).suffix(3) == [
                "algorithm|sgd, batch size 1, optimizer adam, warm-up 3 steps, seed 1",
                "step size|0.5; a line search can halve it",
                "workers|1",
            ])
    }

    @Test func `copies of the model have a merge delay, and no table of tau`() {
        var run = record()
        run.staleness.counts = .mergeDelay
        #expect(lines(of: run).last?.hasPrefix("staleness|on average, a worker's copy lacked 2 updates") == true)
        #expect(!TrainingTables.outline(of: run).contains("mean tau"))
    }

    @Test func `a sample of the rows is explained only if its mark is shown`() throws {
        let note = "note|~ marks an estimate from 1,200 of 8,000 rows"
        #expect(try !lines(of: knownRun()).contains(note))
        #expect(try lines(of: knownRun { $0.test = nil }).contains(note))
    }
}
