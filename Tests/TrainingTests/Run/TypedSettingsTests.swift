import Platform
import Testing
import Training

/// The typed settings of a run.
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
}
