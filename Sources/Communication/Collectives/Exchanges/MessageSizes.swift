// Holds the measured sizes of messages whose size depends on their values.

/// The size in bytes of each message that a rank has encoded in one average. A site is a point at which a rank
/// compresses, such as one chunk of the vector. `CompressedAverage.draw` describes how sites are numbered.
package struct MessageSizes: Sendable {
    private struct Origin: Hashable { let rank, site: Int }

    private var bytes: [Origin: Int] = [:]

    package init() {}

    var isEmpty: Bool { bytes.isEmpty }

    package subscript(rank rank: Int, site site: Int) -> Int? {
        get { bytes[Origin(rank: rank, site: site)] }
        set { bytes[Origin(rank: rank, site: site)] = newValue }
    }

    /// The messages of some chunks between groups, numbered as if the groups were the ranks of a `multi-server` average.
    /// In `self`, a group's terms have its number as their rank, and the mean of a chunk has the chunk's.
    func of(_ chunks: Range<Int>, among workers: Int) -> MessageSizes {
        var part = MessageSizes()
        for (server, chunk) in chunks.enumerated() where !isEmpty {
            for group in 0..<chunks.count { part[rank: group, site: server] = self[rank: group, site: chunk] }
            part[rank: server, site: chunks.count] = self[rank: chunk, site: workers]
        }
        return part
    }

    package mutating func merge(_ other: MessageSizes) { bytes.merge(other.bytes) { _, newer in newer } }
}
