// Defines a counter that has cache lines of its own, to avoid false sharing.

package import Synchronization

/// An atomic counter that has 128 bytes to itself. One cache line is not enough: processors prefetch adjacent lines in
/// pairs.
package struct PaddedCounter: ~Copyable, Sendable {
    package let value = Atomic<UInt64>(0)
    private let padding = InlineArray<15, UInt64>(repeating: 0)

    package init() {}
}
