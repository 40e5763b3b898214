// Reads and sets the CPUs on which the calling thread may run.

internal import CPlatformShims
internal import Glibc

/// The CPUs on which the calling thread may run.
package enum Affinity {
    /// The number of 64-bit words in a CPU mask. They are enough for 8192 CPUs, the most that Linux supports.
    private static let maskWords = 128

    /// The number of CPUs on which this process may run, as of the first use of this property.
    package static let processCPUCount = max(1, ofCallingThread().count)

    /// The CPUs the calling thread may run on, ascending.
    package static func ofCallingThread() -> [Int] {
        var mask = [UInt64](repeating: 0, count: maskWords)
        guard unsafe relaxed_get_affinity(&mask, maskWords * 8) == 0 else { return [] }
        var cpus: [Int] = []
        for (index, word) in mask.enumerated() where word != 0 {
            for bit in 0..<64 where word & (1 << bit) != 0 { cpus.append(64 * index + bit) }
        }
        return cpus
    }

    /// The CPU and the memory node on which the calling thread runs now.
    static func whereCallingThreadRuns() -> (cpu: Int, node: Int)? {
        var cpu: UInt32 = 0
        var node: UInt32 = 0
        guard unsafe relaxed_getcpu(&cpu, &node) == 0 else { return nil }
        return (Int(cpu), Int(node))
    }

    /// Restricts the calling thread to these CPUs. Returns nil, or why the kernel refuses.
    @discardableResult
    package static func letCallingThreadRun(on cpus: [Int]) -> String? {
        var mask = [UInt64](repeating: 0, count: maskWords)
        for cpu in cpus { mask[cpu / 64] |= 1 << (cpu % 64) }
        let failure = unsafe relaxed_set_affinity(&mask, maskWords * 8)
        return failure == 0 ? nil : describe(errorNumber: failure)
    }

    /// Pins the calling thread to one CPU and checks that the kernel has done so. Returns nil, or what went wrong.
    static func pinCallingThread(to cpu: Int) -> String? {
        guard (0..<64 * maskWords).contains(cpu) else { return "no such CPU" }
        if let refusal = letCallingThreadRun(on: [cpu]) { return refusal }
        let now = ofCallingThread()
        return now == [cpu] ? nil : "the kernel runs it on \(CPUList.format(now))"
    }
}

/// The C library's message for an `errno`.
func describe(errorNumber: Int32) -> String {
    unsafe String(cString: strerror(errorNumber))
}
