import Measurement
import Platform
import Testing

@testable import Reporting

/// What a study says about its pairs of a run and a twin.
@Suite struct CostVerdictTests {
    private func run(_ pairs: [RunRecord.Pair], workers: Int = 8) throws -> RunRecord {
        var run = try studiedRun("asgd", workers: workers)
        run.pairs = pairs
        return run
    }

    private func sentences(_ pairs: [RunRecord.Pair]) throws -> [String] {
        try StalenessFindings([run(pairs)]).sentences.map { $0.replacing("the test loss of asgd at N = 8", with: "X") }
    }

    /// The intervals are exp(m ± 4.303 s), for the mean m of three logarithms and its standard error s.
    @Test(arguments: [
        ([1.19, 1.2, 1.21], "Staleness raised X by 20% (95% interval 18% to 23%)."),
        ([0.79, 0.8, 0.81], "Staleness lowered X by 20% (95% interval 17% to 22%)."),
        ([1.5, 1.5], "Staleness raised X by 50% in each of 2 pairs."),
        ([1, 1, 1], "Staleness did not change X in any of 3 pairs."),
        ([1.5], "Staleness changed X by +50% in one pair, which gives no error."),
    ])
    func `the cost is a number with its interval`(losses: [Double], text: String) throws {
        #expect(try sentences(losses.map { pair($0, twin: 1) }) == [text])
    }

    @Test func `a cost that the pairs cannot decide is not called small`() throws {
        #expect(
            try sentences([1.1, 1.2, 1.3].map { pair($0, twin: 1) }) == [
                "Staleness changed X by +20% (95% interval -2.7% to +47%). 3 pairs cannot tell this from 0; raise --pairs."
            ])
    }

    @Test func `the cost is relative to the twin's loss, however far the loss has fallen`() throws {
        let text = try sentences([0.00959, 0.0096, 0.00961].map { pair($0, twin: 0.001) })
        #expect(text == ["Staleness raised X by 860% (95% interval 858% to 862%)."])
    }

    @Test func `the pairs of all seeds are pooled, in the table and in the record`() throws {
        let seeds = try [[0.52, 0.54], [0.56, 0.58]].map { try run($0.map { pair($0, twin: 0.5) }) }
        #expect(cells(SpeedUpTable(seeds, showing: [8]).text)[...1] == ["algorithm|cost at N = 8", "asgd|0.05 ± 0.01"])
        let cost = try #require(SeriesCost(StudiedSeries(seeds)))
        #expect(try cost.pairs == 4 && abs(try #require(cost.staleness?.standardError) - 0.0129099) < 1e-6)
    }

    @Test(arguments: [
        ([0.499, 0.5, 0.501], "raised X by 100% (95% interval 99% to 101%)."),
        ([0.8, 1, 1.25], "changed X by -20% to +25%, depending on the seed."), ([0.99, 1, 1.01], nil),
    ]) func `the order of the rows is blamed for the twin's difference from one worker`(alone: [Double], text: String?)
        throws
    {
        let found = try sentences(alone.map { pair(1, twin: 1, oneWorker: $0) })
        #expect(found.dropFirst().first == text.map { "Against one worker, the order of the rows " + $0 })
    }

    @Test(arguments: [
        (1.0, 1.0, "Staleness made asgd at N = 8 diverge in 1 of 2 pairs; no twin diverged."),
        (Double.infinity, Double.infinity, nil), (1, Double.infinity, nil), (50, 1, nil),
    ]) func `staleness is blamed for a divergence only if training works without it`(
        twin: Double, alone: Double, text: String?
    ) throws {
        let unknown =
            "The cost of staleness for asgd at N = 8 is unknown: it diverged, but training fails without staleness, too."
        #expect(try sentences([pair(.infinity, twin: twin, oneWorker: alone), pair(1, twin: 1)])[0] == text ?? unknown)
    }

    @Test(arguments: [0.03, nil]) func `lost writes are named as part of the cost`(share: Double?) throws {
        var run = try run([pair(1, twin: 1), pair(1, twin: 1)])
        run.staleness.lostUpdateRate = share
        run.staleness.lostUpdateSamples = share == nil ? 0 : 100
        #expect(StalenessFindings([run]).sentences[0].hasPrefix("Staleness and lost writes did not change"))
    }

    @Test func `the figure marks only the lines whose workers lacked cores`() throws {
        let runs = try [(2, "0.1"), (2, "0.2"), (8, "0.1"), (8, "0.2")].map { workers, step in
            var run = try run([pair(1.1, twin: 1), pair(1.2, twin: 1)], workers: workers)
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

    @Test func `a verdict does not pass over a worse run with fewer workers`() throws {
        let others = try [(1, 1.0), (2, 1.01), (4, 1.5)].map { try studiedRun("asgd", workers: $0, loss: $1) }
        let found = try StalenessFindings(others + [run([pair(1, twin: 1), pair(1, twin: 1)])]).sentences
        #expect(found.last == "asgd did worse at N = 4, where no twin ran; --pairs 8 runs twins at every N.")
    }
}
