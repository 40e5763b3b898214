// Calls the AllReduces of the C reference program in this process, on the same vectors as ours. The threads of both
// ranks run them.

import BenchSupport
import Collectives
import Foundation

/// The C functions `direct_all_reduce` and `ring_all_reduce` for two threads.
@safe struct YardstickAllReduces: @unchecked Sendable {
    // This is safely Sendable: each rank writes only its own element of the table, and the ranks wait for each other
    // before they read the other element.

    private typealias Direct = @convention(c) (Int32, Int, UnsafeMutablePointer<UInt32>) -> Void
    private typealias Ring =
        @convention(c) (
            Int32, Int, UnsafeMutablePointer<UInt32>, UnsafeMutablePointer<UInt32>
        ) -> Void

    private let direct: Direct
    private let ring: Ring
    private let vectors: UnsafeMutablePointer<UnsafeMutablePointer<Float>?>

    /// A rank's counters for the C functions: the barriers that it has passed, and the ring steps that it has made.
    struct Epochs {
        fileprivate var barriers: UInt32 = 0
        fileprivate var steps: UInt32 = 0
    }

    /// If the C program is missing or does not compile, this prints the reason and returns nil.
    init?(scratch: String) throws {
        let library = YardstickLibrary(
            "collectives", compiler: Yardstick.compilerForWideVectors, sources: ["collectives.c"],
            // With protected visibility, the C functions read `vectors` without an indirection.
            options: ["-O3", "-march=native", "-fvisibility=protected"], scratch: scratch)
        guard let library else { return nil }
        unsafe direct = try library.function("direct_all_reduce", as: Direct.self)
        unsafe ring = try library.function("ring_all_reduce", as: Ring.self)
        unsafe vectors = try library.function("vectors", as: UnsafeMutablePointer<UnsafeMutablePointer<Float>?>.self)
    }

    /// Tells the C functions where the vector of `rank` is. Afterwards the ranks must wait for each other before the
    /// first AllReduce.
    func show(_ vector: FloatVector, of rank: Int) { unsafe vectors[rank] = vector.baseAddress }

    func allReduce(_ count: Int, by algorithm: AllReduceAlgorithm, _ rank: Int, _ epochs: inout Epochs) {
        if algorithm == .direct {
            unsafe direct(Int32(rank), count, &epochs.barriers)
        } else {
            unsafe ring(Int32(rank), count, &epochs.barriers, &epochs.steps)
        }
    }
}
