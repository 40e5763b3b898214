import Foundation
import Testing

@testable import Experiments

/// The search on scripted losses. `x` is the logarithm to base 2 of a step size, and the search starts at 0.
struct StepSearchTests {
    private func finished(
        variants: ClosedRange<Int> = 0...0, drop: Int = 0, negligibleShare: Double = 0,
        _ loss: (_ x: Double, _ variant: Int) -> Double
    ) -> StepSearch {
        var search = StepSearch(start: 1, variants: variants, tolerance: 0.002, avoidsBorder: true, firstLoss: 1)
        search.negligibleShare = negligibleShare
        search.dropOfVariant = drop
        while case let wanted = search.next, !wanted.isEmpty, search.scores.count < 100 {
            for candidate in wanted {
                search.scores[candidate] = StepSearch.Score(loss: loss(Double(candidate.power) / 2, candidate.variant))
            }
        }
        return search
    }

    /// A loss that falls from 1 to its minimum at `best`, and diverges at eight times that step size.
    private static func valley(_ x: Double, best: Double) -> Double {
        x >= best + 3 ? .infinity : 1 - 0.8 * exp2(x < best ? x - best : 1.1 * (best - x))
    }

    @Test(arguments: [-25.0, -7, -1, 0, 1, 2, 5, 12, 27])
    func `it finds the best step size, however far away`(best: Double) {
        let search = finished { x, _ in Self.valley(x, best: best) }
        #expect(search.choice.factor == exp2(best) && search.scores.count <= 8 + Int(abs(best)) / 2)
    }

    @Test func `a plateau does not stop it`() {
        let search = finished { x, _ in min(x < 11 ? 0.9 + 0.001 * x : .infinity, x < 7 ? 1 : Self.valley(x, best: 8)) }
        #expect(search.choice.factor == 256)
    }

    @Test func `it looks between a plateau and a step size that diverges`() {
        let search = finished { x, _ in
            if x >= 6 { return .infinity }
            return x < 5 ? 0.95 + 0.001 * abs(x) : 0.3
        }
        #expect(search.choice.factor == 32)
    }

    @Test func `it keeps away from the border of stability`() {
        let search = finished { x, _ in x > 4.2 ? .infinity : 0.9 - 0.1 * x }
        #expect(search.choice.power == 7)
    }

    @Test func `of equal losses it takes the smaller step size`() {
        #expect(finished { x, _ in x > 9 ? 2 : max(0.5 - 1e-5 * x, 0.9 - 0.1 * x) }.choice.factor == 16)
    }

    @Test func `a small loss stops it only if that is negligible`() {
        func loss(_ x: Double, _ variant: Int) -> Double { x > 12.5 ? .infinity : 0.001 * exp2(-x) }
        #expect(finished(loss).choice.factor >= 1_024 && finished(negligibleShare: 1e-4, loss).choice.factor == 16)
    }

    @Test func `it stops if the step size has no effect`() {
        let search = finished { _, _ in 0.5 }
        #expect(search.hasNoEffect && search.scores.count == 2 && search.choice.power == 0)
    }

    @Test(arguments: [-2, 0, 1, 3]) func `it walks to the best variant`(best: Int) {
        let search = finished(variants: -3...3) { Self.valley($0, best: 2) + 0.05 * Double(abs($1 - best)) }
        #expect(search.choice == StepSearch.Candidate(variant: best, power: 4))
    }

    @Test func `a variant whose large steps switch the model off begins lower`() {
        let search = finished(variants: 0...1, drop: 6) { x, variant in
            if variant == 0 { return Self.valley(x, best: 4) + 0.1 }
            return x > 3 ? 0.99 : Self.valley(x, best: 1)
        }
        #expect(search.choice == StepSearch.Candidate(variant: 1, power: 2))
    }

    @Test func `a longer run gets a smaller step size, unless the trials show that it learns too little`() {
        let flat = finished { x, _ in 0.2 + 0.01 * (x - 6) * (x - 6) }
        let steep = finished { x, _ in Self.valley(x, best: 6) }
        #expect(flat.choice(loweredBy: 4).factor == 16 && steep.choice(loweredBy: 4).factor == 64)
    }
}
