// Implements the functions of relaxed.h for MPI. The header documents them.

import Glibc
import MPILink
import Messaging
import Platform

@_cdecl("relaxed_mpi_start")
public func startMPI(_ process: UnsafeMutablePointer<Int64>?, _ count: UnsafeMutablePointer<Int64>?) -> Int32 {
    perform {
        let group = try MPIWorld.start(isShared: true)
        unsafe try checked(process, "process").pointee = Int64(group.process)
        unsafe try checked(count, "count").pointee = Int64(group.count)
    }
}

@_cdecl("relaxed_mpi_broadcast")
public func broadcast(_ root: Int64, _ bytes: UnsafeMutableRawPointer?, _ length: Int) -> Int32 {
    perform {
        guard let group = MPIWorld.group else { throw InputError(at: "a broadcast", "needs relaxed_mpi_start") }
        let root = try checked(root, in: 0...group.count - 1, "root")
        let callersBytes = unsafe try buffer(
            UnsafePointer(bytes?.assumingMemoryBound(to: UInt8.self)), count: length, "bytes")
        if root != group.process {
            let received = try group.receive(from: root).bytes
            guard received.count == length else {
                throw InputError(at: "process \(root)", found: "\(received.count) bytes", expected: "\(length)")
            }
            unsafe received.withUnsafeBytes(UnsafeMutableRawBufferPointer(start: bytes, count: length).copyMemory)
            return
        }
        let message = ControlMessage(bytes: unsafe Array(callersBytes))
        for other in 0..<group.count where other != root { group.send(message, to: other) }
    }
}

@_cdecl("relaxed_mpi_end")
public func endMPI(_ code: Int32) -> Int32 {
    perform { if code == 0 { MPIWorld.end() } else { MPIWorld.fail(code: code) } }
}

@_cdecl("relaxed_mpi_launched")
public func launchedProcesses(_ count: UnsafeMutablePointer<Int64>?) -> Int32 {
    perform { unsafe try checked(count, "count").pointee = Int64(Launcher.processCount()) }
}

@_cdecl("relaxed_mpi_on_stall")
public func onStall(_ report: (@convention(c) (UnsafePointer<CChar>?) -> Void)?) -> Int32 {
    perform {
        guard let report = unsafe report else { return MPIWorld.onStall.withLock { $0 = nil } }
        MPIWorld.onStall.withLock { $0 = { line in unsafe report(line) } }
    }
}
