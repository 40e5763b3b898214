// Holds the measured sizes of messages whose size depends on their values.

/// The bytes that each rank has encoded at each of its sites in one average. `CompressedAverage.draw` numbers the sites.
package struct MessageSizes: Sendable {
    private struct Origin: Hashable { let rank, site: Int }

    private var bytes: [Origin: Int] = [:]

    package init() {}

    var isEmpty: Bool { bytes.isEmpty }

    package subscript(rank rank: Int, site site: Int) -> Int? {
        get { bytes[Origin(rank: rank, site: site)] }
        set { bytes[Origin(rank: rank, site: site)] = newValue }
    }

    package mutating func merge(_ other: MessageSizes) { bytes.merge(other.bytes) { $1 } }
}
