// Addresses a few coordinates at once, so that an optimizer's rule is written once for all its loops.
//
// Memory model: workers may share an optimizer's state. Like the model, it consists of relaxed atomics, because none of
// its values publishes other data.

internal import Kernels
internal import Synchronization

/// Some coordinates of any vector that is laid out like the model.
protocol Lanes {
    associatedtype Floats: LaneFloats

    func load(_ vector: ParameterPointer) -> Floats
    func store(_ values: Floats, _ vector: ParameterPointer)
    /// The same coordinates in a `PairedState`: the index of each one's first float.
    var paired: Self { get }
}

/// The layout of a state with two floats for each coordinate. A cache line has the first floats of eight coordinates,
/// and then their second floats. So one coordinate costs one cache miss, and eight need no shuffles.
enum PairedState {
    /// The coordinates in a cache line. This is also the distance from a coordinate's first float to its second.
    @inline(__always) static var group: Int { 8 }

    /// The index of a coordinate's first float: 16 (index / 8) + index % 8, which equals 2 index - index % 8.
    @inline(__always) static func place(of index: Int) -> Int { 2 &* index &- (index & (group &- 1)) }
}

/// One coordinate. Swift has no vector of one float, and the compiler removes the unused lane.
struct OneLane: Lanes {
    let index: Int

    @inline(__always) var paired: Self { Self(index: PairedState.place(of: index)) }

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

    /// `first` must be a multiple of 8.
    @inline(__always) var paired: Self { Self(first: 2 &* first) }

    @inline(__always) func load(_ vector: ParameterPointer) -> SIMD8<Float> { unsafe loadEight(shared: vector + first) }

    @inline(__always) func store(_ values: SIMD8<Float>, _ vector: ParameterPointer) {
        unsafe storeEight(values, shared: vector + first)
    }
}

/// Four distinct coordinates.
struct ScatteredLanes: Lanes {
    private var a, b, c, d: Int

    @inline(__always) init(_ index: (_ lane: Int) -> Int) {
        a = index(0)
        b = index(1)
        c = index(2)
        d = index(3)
    }

    @inline(__always) var paired: Self {
        var places = self
        places.a = PairedState.place(of: a)
        places.b = PairedState.place(of: b)
        places.c = PairedState.place(of: c)
        places.d = PairedState.place(of: d)
        return places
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
