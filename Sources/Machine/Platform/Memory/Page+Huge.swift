// Asks the kernel for huge pages in memory from malloc.

internal import Glibc

extension Page {
    /// Asks for huge pages in a large array that is about to be filled. Filling the array then takes 512 times fewer
    /// page faults.
    package static func adviseHuge(within memory: UnsafeMutableRawBufferPointer) {
        guard memory.count >= 4 * hugeBytes, let base = memory.baseAddress else { return }
        let address = Int(bitPattern: base)
        let unalignedBytes = (hugeBytes - address % hugeBytes) % hugeBytes
        // Only advice: the call fails harmlessly on a kernel without huge pages.
        unsafe madvise(base + unalignedBytes, (memory.count - unalignedBytes) / hugeBytes * hugeBytes, MADV_HUGEPAGE)
    }
}

extension Array {
    /// Asks for huge pages in the capacity that the array has reserved.
    package mutating func adviseHugePages() {
        let bytes = capacity * MemoryLayout<Element>.stride
        unsafe withUnsafeMutableBytes { unsafe Page.adviseHuge(within: .init(start: $0.baseAddress, count: bytes)) }
    }
}
