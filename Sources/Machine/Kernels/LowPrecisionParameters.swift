// Stores a shared model with 8 or 16 bits per parameter. Worker threads access its codes. All other functions run while
// no worker trains.

package import Platform
public import Synchronization

/// A model of d parameters, each an integer code times a common unit.
///
/// The unit adapts to the largest parameter. A parameter that would exceed the range of codes saturates until `fit`
/// chooses a larger unit.
@usableFromInline @safe package final class LowPrecisionParameters<Code: ParameterCode>: @unchecked Sendable {
    // Sendable: threads access the codes as relaxed atomics. The other properties change only while no worker trains.

    /// d, the number of parameters.
    package let count: Int
    private let buffer: PageBuffer<Code>
    private let seed: UInt64
    /// The first code; valid while this object is alive.
    @usableFromInline package let codes: UnsafeMutablePointer<Atomic<Code>>
    /// The parameter value that the code 1 represents.
    @usableFromInline package private(set) var unit: Float = 1
    /// The number of times that the unit was chosen.
    package private(set) var fits = 0
    /// The number of saturated parameters that `fit` found, summed over all its calls.
    package private(set) var limited = 0

    /// Parameters that are all zero. Throws if there is not enough memory.
    package init(count: Int, seed: UInt64) throws(InputError) {
        self.count = count
        self.seed = seed
        buffer = try PageBuffer(count: count, hugePages: true)
        // Atomic<Code> has the layout of a Code.
        unsafe codes = UnsafeMutableRawPointer(buffer.pointer).assumingMemoryBound(to: Atomic<Code>.self)
    }

    /// Rounds the parameters of `model` to codes. The unit is chosen so that the codes cover magnitudes up to
    /// max|parameter| * `room` + `reach`. `room` is a safety factor, and `reach` is how far a parameter may move.
    @specialized(where Code == Int8) @specialized(where Code == Int16)
    package func take(_ model: SharedParameters, room: Float, reach: Float = 0) {
        precondition(model.count == count, "\(model.count) parameters into \(count)")
        var largest: Float = 0
        for j in 0..<count { largest = unsafe max(largest, abs(model.pointer[j].load(ordering: .relaxed))) }
        quantize(covering: largest * room + reach) { unsafe model.pointer[$0].load(ordering: .relaxed) }
    }

    /// Writes the values of all parameters to `model`.
    @specialized(where Code == Int8) @specialized(where Code == Int16)
    package func copy(to model: SharedParameters) {
        precondition(model.count == count, "\(count) parameters into \(model.count)")
        for j in 0..<count {
            unsafe model.pointer[j].store(Float(Code.load(codes + j)) * unit, ordering: .relaxed)
        }
    }

    /// Chooses a new unit if parameters have saturated, or if they leave much of the range unused. `room` means the
    /// same as in `take`.
    @specialized(where Code == Int8) @specialized(where Code == Int16)
    package func fit(room: Float) {
        var largest: Int32 = 0
        var saturated = 0
        for j in 0..<count {
            let magnitude = unsafe abs(Code.load(codes + j))
            largest = max(largest, magnitude)
            if magnitude == Code.largest { saturated += 1 }
        }
        limited += saturated
        // If a parameter has saturated, the range at least doubles.
        let headroom = saturated > 0 ? max(room, 2) : room
        // The required range, divided by the current one.
        let rangeFactor = Float(largest) / Float(Code.largest) * headroom
        let wastesRange = rangeFactor > 0 && rangeFactor < 0.8
        guard rangeFactor > 1 || wastesRange else { return }
        let oldUnit = unit
        quantize(covering: rangeFactor * oldUnit * Float(Code.largest)) {
            unsafe Float(Code.load(self.codes + $0)) * oldUnit
        }
    }

    /// Chooses the unit for which the largest code stands for `largestMagnitude`. Then rounds each parameter up or down
    /// at random, so that the mean is exact.
    private func quantize(covering largestMagnitude: Float, _ parameter: (Int) -> Float) {
        // If all parameters are zero, any unit will do.
        unit = largestMagnitude > 0 ? max(largestMagnitude / Float(Code.largest), .leastNormalMagnitude) : unit
        fits += 1
        var draws = DrawBits(seed: seed, rank: 0, step: UInt64(fits), purpose: 1, for: .lowPrecision).cursor(at: 0)
        for start in stride(from: 0, to: count, by: 8) {
            let words = draws.next()
            for j in start..<min(count, start + 8) {
                // The top 24 random bits, as a float in [0, 1).
                let uniform = Float(words[j - start] >> 8) * 0x1p-24
                let units = parameter(j) / unit + uniform
                let largestCode = Float(Code.largest)
                unsafe Code.store(Int32(max(-largestCode, min(largestCode, units.rounded(.down)))), to: codes + j)
            }
        }
    }
}
