// Lets loops over whole vectors access parameters either with plain loads and stores or atomically. Runs on every
// worker thread.
//
// Memory model: parameters that several threads share are relaxed atomics, as in SparseKernels.swift. A thread with
// exclusive access uses plain loads and stores, which the compiler may combine. Both ways give bit-identical results.

public import CPlatformShims
internal import Synchronization

/// How a loop loads and stores parameters.
protocol ModelAccess {
    static func load(_ place: ParameterPointer) -> Float
    static func store(_ value: Float, _ place: ParameterPointer)
    static func loadEight(_ place: ParameterPointer) -> SIMD8<Float>
    static func storeEight(_ value: SIMD8<Float>, _ place: ParameterPointer)
}

/// Access by one thread while no other uses the parameters.
enum PlainAccess: ModelAccess {
    // Atomic<Float> has the layout of a Float.
    @inline(__always) static func load(_ place: ParameterPointer) -> Float {
        unsafe UnsafeRawPointer(place).load(as: Float.self)
    }
    @inline(__always) static func store(_ value: Float, _ place: ParameterPointer) {
        unsafe UnsafeMutableRawPointer(place).storeBytes(of: value, as: Float.self)
    }
    @inline(__always) static func loadEight(_ place: ParameterPointer) -> SIMD8<Float> {
        unsafe UnsafeRawPointer(place).loadUnaligned(as: SIMD8<Float>.self)
    }
    @inline(__always) static func storeEight(_ value: SIMD8<Float>, _ place: ParameterPointer) {
        unsafe UnsafeMutableRawPointer(place).storeBytes(of: value, as: SIMD8<Float>.self)
    }
}

/// Access to parameters that threads share. Each coordinate is a relaxed atomic. FactorKernels.swift explains why eight
/// coordinates may be loaded or stored at once.
enum SharedAccess: ModelAccess {
    @inline(__always) static func load(_ place: ParameterPointer) -> Float {
        unsafe place.pointee.load(ordering: .relaxed)
    }
    @inline(__always) static func store(_ value: Float, _ place: ParameterPointer) {
        unsafe place.pointee.store(value, ordering: .relaxed)
    }
    @inline(__always) static func loadEight(_ place: ParameterPointer) -> SIMD8<Float> {
        unsafe relaxed_load8(place)
    }
    @inline(__always) static func storeEight(_ value: SIMD8<Float>, _ place: ParameterPointer) {
        unsafe relaxed_store8(place, value)
    }
}

/// Loads eight floats from the calling thread's own memory.
@inline(__always) func eight(_ values: UnsafePointer<Float>, _ place: Int) -> SIMD8<Float> {
    unsafe UnsafeRawPointer(values + place).loadUnaligned(as: SIMD8<Float>.self)
}

/// `SharedAccess.loadEight`, for loops in other modules.
@inlinable @inline(__always) package func loadEight(shared place: ParameterPointer) -> SIMD8<Float> {
    unsafe relaxed_load8(place)
}

/// `SharedAccess.storeEight`, for loops in other modules.
@inlinable @inline(__always) package func storeEight(_ value: SIMD8<Float>, shared place: ParameterPointer) {
    unsafe relaxed_store8(place, value)
}
