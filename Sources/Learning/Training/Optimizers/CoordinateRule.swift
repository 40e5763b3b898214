// Defines the arithmetic of an optimizer that treats each coordinate by itself. Each thread has its own copy of a rule.

internal import Kernels
internal import Losses

/// Turns a gradient into the direction of a step, x -= gamma direction, and updates the optimizer's state.
///
/// A rule never reads back what it has stored: another worker may have overwritten that, even with 0.
///
/// `Lanes` are the one, four or eight coordinates that one vector operation handles. A run is a range of adjacent
/// coordinates. A gradient's `later` coordinates come next, so their state is prefetched.
protocol CoordinateRule: Sendable {
    /// The floats of state for each coordinate, which start as zeros: 1, or 2 in a `PairedState`.
    var stateCount: Int { get }
    var family: OptimizerState.Family { get }
    /// How the rule treats a 0 in a dense gradient.
    var zeros: ZeroGradient { get }

    /// Prepares step number `step`, from 1. Default: does nothing.
    mutating func begin(step: Int)
    /// Returns the direction for the gradient `g` at the coordinates `place`, and updates their state.
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: ParameterPointer) -> Place.Floats
    /// Replaces the gradient by the direction. Implement it with `convertEach`, and mark it `@inline(never)`:
    /// within a protocol witness, the compiler makes a call for every root and every vector access.
    func convert(_ gradient: GradientRuns, _ state: ParameterPointer)
}

/// What a 0 in a dense gradient does to its coordinate. A list steps all of its coordinates, whatever their values.
enum ZeroGradient {
    case makesStep
    case changesNothing
    /// A lazy rule skips the coordinate, because a 0 means that no row has touched it.
    case isSkipped
}

extension CoordinateRule {
    mutating func begin(step: Int) {}

    /// The loop of `convert`. It takes runs of a single parameter four at a time.
    @inline(__always) func convertEach(_ gradient: GradientRuns, _ state: ParameterPointer) {
        // Local copies, which can stay in registers across the atomic stores.
        let rule = self
        let runs = unsafe gradient.runs
        let later = unsafe gradient.later
        let zeros = unsafe gradient.isDense ? zeros : .makesStep
        var values = unsafe gradient.values
        var i = 0
        while unsafe gradient.hasSingleParameters && i &+ 4 <= runs.count {
            if i &+ 4 <= later.count {
                for lane in 0..<4 { unsafe prefetchForReading(state + stateCount &* later[i &+ lane].first) }
            }
            let place = ScatteredLanes { unsafe runs[i &+ $0].first }
            let four = UnsafeMutableRawPointer(values)
            let direction = unsafe rule.direction(of: four.loadUnaligned(as: SIMD4<Float>.self), at: place, state)
            unsafe four.storeBytes(of: direction, as: SIMD4<Float>.self)
            unsafe values += 4
            i &+= 4
        }
        while i < runs.count {
            if i < later.count { unsafe later[i].prefetch(in: state, floatsEach: stateCount) }
            let run = unsafe runs[i]
            unsafe rule.convert(values, of: run, state, zeros)
            unsafe values += run.count
            i &+= 1
        }
    }

    /// Replaces the `values` of one run by their directions.
    @inline(__always) private func convert(
        _ values: UnsafeMutablePointer<Float>, of run: ParameterRun, _ state: ParameterPointer, _ zeros: ZeroGradient
    ) {
        @inline(__always) func convertOne(_ k: Int) {
            let g = unsafe values[k]
            if zeros != .makesStep && g == 0 { return }
            unsafe values[k] = direction(of: SIMD2(repeating: g), at: OneLane(index: run.first &+ k), state)[0]
        }
        forEachGroup(of: run) { k, place in
            let eight = unsafe values + k
            if zeros != .makesStep {
                // Skip eight zeros at once, by testing their bits.
                let words = unsafe UnsafeRawPointer(eight).loadUnaligned(as: SIMD4<UInt64>.self)
                if words.x | words.y | words.z | words.w == 0 { return }
            }
            if zeros == .isSkipped, (0..<8).contains(where: { unsafe eight[$0] == 0 }) {
                for lane in 0..<8 { convertOne(k &+ lane) }
                return
            }
            // The compiler cannot split these two accesses, so it keeps the arithmetic between them in whole vectors.
            let g = unsafe loadEight(shared: atomics(eight))
            unsafe storeEight(direction(of: g, at: place, state), shared: atomics(eight))
        } rest: { k, _ in
            convertOne(k)
        }
    }

    /// Calls `group` for each eight coordinates whose states are adjacent, and `rest` for each other one. Both get the
    /// index k in the run.
    @inline(__always) private func forEachGroup(
        of run: ParameterRun, _ group: (_ k: Int, AdjacentLanes) -> Void, rest: (_ k: Int, OneLane) -> Void
    ) {
        var k = 0
        while k < run.count {
            let j = run.first &+ k
            // With two floats of state, only the eight coordinates of one aligned group are adjacent.
            if k &+ 8 <= run.count && (stateCount == 1 || j.isMultiple(of: PairedState.group)) {
                group(k, AdjacentLanes(first: j))
                k &+= 8
            } else {
                rest(k, OneLane(index: j))
                k &+= 1
            }
        }
    }
}
