// Addresses a few coordinates at once, so that an optimizer's rule is written once for all its loops.
//
// Memory model: workers may share an optimizer's state. Like the model, it consists of relaxed atomics, because none of
// its values publishes other data.

internal import Kernels
internal import Synchronization

/// Some coordinates of any vector that is laid out like the model.
protocol Lanes {
    associatedtype Floats: SIMD<Float>

    func load(_ vector: ParameterPointer) -> Floats
    func store(_ values: Floats, _ vector: ParameterPointer)
}

/// One coordinate. Swift has no vector of one float, and the compiler removes the unused lane.
struct OneLane: Lanes {
    let index: Int

    @inline(__always) func load(_ vector: ParameterPointer) -> SIMD2<Float> {
        unsafe SIMD2(repeating: vector[index].load(ordering: .relaxed))
    }

    @inline(__always) func store(_ values: SIMD2<Float>, _ vector: ParameterPointer) {
        unsafe vector[index].store(values[0], ordering: .relaxed)
    }
}

/// Eight adjacent coordinates.
struct AdjacentLanes: Lanes {
    let first: Int

    @inline(__always) func load(_ vector: ParameterPointer) -> SIMD8<Float> { unsafe loadEight(shared: vector + first) }

    @inline(__always) func store(_ values: SIMD8<Float>, _ vector: ParameterPointer) {
        unsafe storeEight(values, shared: vector + first)
    }
}

/// Four distinct coordinates.
struct ScatteredLanes: Lanes {
    private let a, b, c, d: Int

    @inline(__always) init(_ indices: UnsafePointer<UInt32>) {
        a = unsafe Int(indices[0])
        b = unsafe Int(indices[1])
        c = unsafe Int(indices[2])
        d = unsafe Int(indices[3])
    }

    @inline(__always) func load(_ vector: ParameterPointer) -> SIMD4<Float> {
        unsafe SIMD4(
            vector[a].load(ordering: .relaxed), vector[b].load(ordering: .relaxed),
            vector[c].load(ordering: .relaxed), vector[d].load(ordering: .relaxed))
    }

    @inline(__always) func store(_ values: SIMD4<Float>, _ vector: ParameterPointer) {
        forEach(values) { unsafe vector[$0].store($1, ordering: .relaxed) }
    }

    /// Calls `body` with each coordinate's index and its value.
    @inline(__always) func forEach(_ values: SIMD4<Float>, _ body: (Int, Float) -> Void) {
        body(a, values[0])
        body(b, values[1])
        body(c, values[2])
        body(d, values[3])
    }
}

extension SIMD where Scalar == Float {
    /// Each lane after `Kernels.flushed`.
    @inline(__always) var flushed: Self {
        var result = self
        for lane in indices { result[lane] = Kernels.flushed(self[lane]) }
        return result
    }

    /// The larger value in each lane. `pointwiseMax` also looks for signalling NaNs, which is not vectorised.
    @inline(__always) func atLeast(_ least: Self) -> Self {
        var result = self
        for lane in indices { result[lane] = self[lane] < least[lane] ? least[lane] : self[lane] }
        return result
    }

    /// These values, but those of `other` where the magnitude of `gradient` is at most `limit`.
    @inline(__always) func or(_ other: Self, where gradient: Self, isWithin limit: Float) -> Self {
        var result = self
        for lane in indices { result[lane] = abs(gradient[lane]) <= limit ? other[lane] : self[lane] }
        return result
    }
}
