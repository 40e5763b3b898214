// Connects processes through MPI. This is the only file that depends on the package trait `MPI`. The service thread
// makes all calls.

package import Messaging
package import Platform

#if MPI
    internal import CMPI

    extension ProcessGroup {
        /// The processes that `mpirun` has started, or this one alone. A process can call this only once.
        package static func overMPI() throws(InputError) -> ProcessGroup {
            try ProcessGroup { () throws(InputError) in try MPILink() }
        }
    }

    private final class MPILink: ProcessLink {
        let process: Int
        let count: Int
        /// For each process, the lowest process on its machine.
        private var machines: [Int32]

        init() throws(InputError) {
            var (process, count): (Int32, Int32) = (0, 0)
            guard unsafe relaxed_mpi_start(&process, &count) else {
                throw InputError(at: "MPI", found: "a library without threads", expected: "MPI_THREAD_FUNNELED")
            }
            (self.process, self.count) = (Int(process), Int(count))
            machines = Array(repeating: 0, count: self.count)
            unsafe relaxed_mpi_machines(process, &machines)
        }

        func isOnThisMachine(_ other: Int) -> Bool { machines[other] == machines[process] }

        func send(_ bytes: UnsafeRawBufferPointer, to process: Int, on lane: LinkLane) -> LinkTransfer {
            LinkTransfer(
                bits: unsafe relaxed_mpi_send(bytes.baseAddress, Int32(bytes.count), Int32(process), lane.rawValue))
        }

        func receive(into bytes: UnsafeMutableRawBufferPointer, from process: Int?, on lane: LinkLane) -> LinkTransfer {
            LinkTransfer(
                bits: unsafe relaxed_mpi_receive(
                    bytes.baseAddress, Int32(bytes.count), Int32(process ?? -1), lane.rawValue))
        }

        func isComplete(_ transfer: LinkTransfer) -> Bool { relaxed_mpi_test(transfer.bits) }

        func sum(_ floats: UnsafeMutableBufferPointer<Float>) {
            // MPI counts elements in 32 bits.
            let most = 1 << 30
            for first in stride(from: 0, to: floats.count, by: most) {
                unsafe relaxed_mpi_sum(floats.baseAddress! + first, Int32(min(most, floats.count - first)))
            }
        }

        func close(cancelling transfer: LinkTransfer) { relaxed_mpi_end(transfer.bits) }
    }
#else
    extension ProcessGroup {
        /// Always throws, because this build has no MPI.
        package static func overMPI() throws(InputError) -> ProcessGroup {
            throw InputError(
                at: "--clock mpi", "needs a build with MPI: Scripts/setup --mpi && swift build -c release --traits MPI")
        }
    }
#endif
