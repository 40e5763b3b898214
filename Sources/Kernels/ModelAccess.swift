// Gives loops over whole vectors plain or atomic access to parameters. Every worker thread uses it.
//
// Memory model: parameters that several threads share are relaxed atomics, as in SparseKernels.swift. A thread with
// exclusive access uses plain accesses, which the compiler may combine, and which give bit-identical results.

internal import CPlatformShims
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

/// Access to parameters that threads share: a relaxed atomic for each coordinate. Vectors are as in FactorKernels.swift.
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
