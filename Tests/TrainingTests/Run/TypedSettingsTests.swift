import CommandOptions
import Platform
import Testing
import Training

/// The typed settings of a run, and the command line that earlier versions needed for them.
@Suite struct TypedSettingsTests {
    @Test func `typed values equal their texts`() throws {
        #expect(try AggregationRule(parsing: "trimmed-mean:2") == .trimmedMean(dropping: 2))
        #expect(try AggregationRule(parsing: "krum") == .krum())
        #expect(try AggregationRule(parsing: "centred-clipping:1.5") == .centredClipping(radius: 1.5))
        #expect(try ByzantineAttack(parsing: "2:gaussian:0.5") == ByzantineAttack(liars: 2, .gaussian(deviation: 0.5)))
    }

    @Test func `the table knows the settings of single algorithms and of all`() {
        #expect(GradientDescent.facts.canUse(.lineSearch) && !Hogwild.facts.canUse(.lineSearch))
        #expect(Hogwild.facts.canUse(.stepSize) && !Hogwild.facts.canUse(.clock))
        let listed = Set(SettingUse.all.map(\.setting))
        #expect(Algorithm.builtIn.allSatisfy { $0.facts.ownSettings.isSubset(of: listed) })
    }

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
