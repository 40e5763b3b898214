// Defines the arithmetic of an optimizer that treats each coordinate by itself. Each thread has its own copy of a rule.

internal import Kernels

/// Turns a gradient into the direction of a step, x -= gamma direction, and updates the optimizer's state.
///
/// A rule never reads back what it has stored: another worker may have overwritten that, even with 0.
protocol CoordinateRule: Sendable {
    /// The number of vectors in the state, 1 or 2. They start as zeros.
    var stateCount: Int { get }
    /// Whether a coordinate whose gradient is 0 keeps its value and its state.
    var skipsZeros: Bool { get }

    /// Prepares step number `step`, from 1. Default: does nothing.
    mutating func begin(step: Int)
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: OptimizerState) -> Place.Floats
    /// Replaces the gradient by the direction. Implement it with `convertEach`, and mark it `@inline(never)`:
    /// within a protocol witness, the compiler makes a call for every root and every vector access.
    func convert(_ gradient: GradientRuns, _ state: OptimizerState)
}

/// The vectors of a rule's state. If it has only one, both are the same.
@unsafe struct OptimizerState {
    let first: ParameterPointer
    let second: ParameterPointer
}

extension CoordinateRule {
    mutating func begin(step: Int) {}

    /// The largest magnitude of a gradient that is skipped. Comparing with it saves the loops a branch.
    @inline(__always) var skipped: Float { skipsZeros ? 0 : -1 }

    @inline(__always) func convertEach(_ gradient: GradientRuns, _ state: OptimizerState) {
        // A local copy, which can stay in registers across the atomic stores.
        let rule = self
        var values = unsafe gradient.values
        for i in unsafe 0..<gradient.runs.count {
            let run = unsafe gradient.runs[i]
            var k = 0
            while k &+ 8 <= run.count {
                unsafe rule.convertEight(values + k, at: run.first &+ k, state)
                k &+= 8
            }
            while k < run.count {
                unsafe rule.convertOne(values + k, at: run.first &+ k, state)
                k &+= 1
            }
            unsafe values += run.count &+ gradient.gap
        }
    }

    @inline(__always) private func convertOne(_ value: UnsafeMutablePointer<Float>, at j: Int, _ state: OptimizerState)
    {
        let g = unsafe value.pointee
        if skipsZeros && g == 0 { return }
        unsafe value.pointee = direction(of: SIMD2(repeating: g), at: OneLane(index: j), state)[0]
    }

    @inline(__always) private func convertEight(_ values: UnsafeMutableRawPointer, at j: Int, _ state: OptimizerState) {
        let words = unsafe values.loadUnaligned(as: SIMD4<UInt64>.self)
        if skipsZeros && words.x | words.y | words.z | words.w == 0 { return }
        let g = unsafe values.loadUnaligned(as: SIMD8<Float>.self)
        unsafe values.storeBytes(of: direction(of: g, at: AdjacentLanes(first: j), state), as: SIMD8<Float>.self)
    }
}
