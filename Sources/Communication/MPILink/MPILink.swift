// Connects processes through MPI. One thread at a time makes calls.

import CMPI
import Messaging
import Platform

final class MPILink: ProcessLink {
    let process: Int
    let count: Int
    /// For each process, the lowest process number on the same machine. It identifies the machine.
    private var machines: [Int32]

    /// With `isShared`, other threads of the program may call MPI, too.
    init(isShared: Bool) throws(InputError) {
        var process: Int32 = 0
        var count: Int32 = 0
        guard unsafe cmpi_start(isShared, &process, &count) else {
            throw InputError(at: "MPI", "has ended, or runs without support for threads (MPI_THREAD_MULTIPLE)")
        }
        self.process = Int(process)
        self.count = Int(count)
        machines = Array(repeating: 0, count: self.count)
        unsafe cmpi_machines(process, &machines)
        if isShared { cmpi_before_finalize { MPIWorld.end() } }
    }

    func isOnThisMachine(_ other: Int) -> Bool { machines[other] == machines[process] }

    func send(_ bytes: UnsafeRawBufferPointer, to process: Int, on lane: LinkLane) -> LinkTransfer {
        LinkTransfer(
            bits: unsafe cmpi_send(bytes.baseAddress, Int32(bytes.count), Int32(process), lane.rawValue))
    }

    func receiveBody(into bytes: UnsafeMutableRawBufferPointer, from process: Int) -> LinkTransfer {
        LinkTransfer(
            bits: unsafe cmpi_receive(bytes.baseAddress, Int32(bytes.count), Int32(process), LinkLane.bodies.rawValue))
    }

    func takeHeader(into bytes: UnsafeMutableRawBufferPointer, attempts: Int) -> Bool {
        let tag = LinkLane.headers.rawValue
        for _ in 0..<attempts where unsafe cmpi_take(bytes.baseAddress, Int32(bytes.count), tag) { return true }
        return false
    }

    func isComplete(_ transfer: LinkTransfer) -> Bool { cmpi_test(transfer.bits) }

    func sum(_ floats: UnsafeMutableBufferPointer<Float>) {
        // MPI counts elements in 32 bits.
        let most = 1 << 30
        for first in stride(from: 0, to: floats.count, by: most) {
            unsafe cmpi_sum(floats.baseAddress! + first, Int32(min(most, floats.count - first)))
        }
    }

    func close() { cmpi_end() }
}
