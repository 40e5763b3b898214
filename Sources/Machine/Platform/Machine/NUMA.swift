// Reads and sets the kernel's policies for memory nodes.

internal import CNUMA
internal import Glibc

/// The kernel's memory policies, through libnuma.
package enum NUMA {
    /// Whether this process can place memory on nodes.
    ///
    /// Asking libnuma is not enough. Docker's default seccomp filter forbids the system calls, but some versions of
    /// libnuma still report that NUMA is available. They then print an error for every failed call.
    package static let isAvailable = numa_available() >= 0 && startingPolicy != nil

    /// Whether this program may choose the nodes. If the process was started with a memory policy (`numactl --membind`
    /// or `--interleave`), that policy applies instead.
    static let mayChooseNodes = isAvailable && startingPolicy?.mode == MPOL_DEFAULT

    /// The nodes to which `numactl --membind` has bound the process; nil if it has not.
    static let boundNodes: Set<Int>? = startingPolicy?.mode == MPOL_BIND ? startingPolicy?.nodes : nil

    /// The memory policy with which the process was started; nil if the kernel does not report it. This is always read
    /// before the program sets a policy, because all code that sets one checks `mayChooseNodes` first.
    private static let startingPolicy: (mode: Int32, nodes: Set<Int>)? = {
        var mode: Int32 = 0
        // The mask has room for 1024 nodes, the most that Linux supports. The kernel reads one bit fewer than the given
        // size.
        var mask = [UInt](repeating: 0, count: 16)
        guard unsafe get_mempolicy(&mode, &mask, 1_025, nil, 0) == 0 else { return nil }
        let nodes = (0..<1_024).filter { mask[$0 / UInt.bitWidth] >> ($0 % UInt.bitWidth) & 1 != 0 }
        // Masks out the flags in the upper bits of the mode.
        return (mode & 0xFF, Set(nodes))
    }()

    /// A notice that tells the user why this program cannot choose memory nodes; nil if it can.
    package static var notice: String? {
        if !isAvailable { return "NUMA is not available: workers are pinned, but the kernel places their memory" }
        if mayChooseNodes { return nil }
        return "the process was started with a memory policy (numactl), which applies to all workers"
    }

    /// The highest node number.
    static var lastNode: Int { isAvailable ? Int(numa_max_node()) : 0 }

    /// Makes the kernel prefer `node` for pages that the calling thread touches first.
    static func preferCallingThread(node: Int) {
        guard mayChooseNodes, node <= lastNode else { return }
        numa_set_preferred(Int32(node))
    }

    /// The size of a node's memory in bytes; nil if unknown.
    static func bytes(ofNode node: Int) -> Int? {
        guard isAvailable else { return nil }
        let bytes = numa_node_size64(Int32(node), nil)
        return bytes >= 0 ? Int(bytes) : nil
    }

    /// The distance between two nodes as given by the firmware (10 is local); nil if unknown.
    static func distance(_ from: Int, _ to: Int) -> Int? {
        guard isAvailable else { return nil }
        let distance = Int(numa_distance(Int32(from), Int32(to)))
        return distance > 0 ? distance : nil
    }
}
