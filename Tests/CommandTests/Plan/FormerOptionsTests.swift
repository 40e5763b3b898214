import CommandOptions
import Planning
import Platform
import Testing
import Training

/// The command line through which earlier versions took the settings of a run.
@Suite struct FormerOptionsTests {
    @available(*, deprecated) @Test func `a command line still sets all eight settings`() throws {
        var options = TrainingOptions()
        options.given = try GivenOptions(
            [
                "byzantine": "1:zero", "aggregate": "median", "layerwise": "", "start": "spread:3", "line-search": "",
                "clock": "virtual", "fetch-time": "2ms", "update-time": "3ms",
            ], for: .train)
        #expect(options.exchange.attack == ByzantineAttack(liars: 1, .zero) && options.exchange.aggregate == .median)
        #expect(options.exchange.layerwise == .afterGradient && options.startSpread == 3 && options.searchesLine)
        #expect(options.clock.fetchSeconds == 2e-3 && options.clock.updateSeconds == 3e-3)
        #expect(options.given.aggregate == "median")
        options.given = try GivenOptions(["overlap": "", "clock": "virtual"], for: .train)
        #expect(options.exchange.layerwise == .overlapping && options.exchange.attack == nil)
        options.given = try GivenOptions(["aggregate": "mode"], for: .train)
        let error = #expect(throws: InputError.self) { try options.check() }
        #expect(error?.setting == .aggregate)
    }

    @available(*, deprecated) @Test func `facts still take and give the declarations of options`() {
        let facts = AlgorithmFacts(name: "own", summary: "", section: "", ownOptions: [Options.run.lineSearch.facts])
        #expect(facts.canUse(.lineSearch) && facts.ownOptions.map(\.name) == ["line-search"])
        #expect(AlgorithmOption.allCases.allSatisfy { $0.facts.name == $0.rawValue })
    }
}
