// Places rows on memory nodes. The coordinator calls it before a run.

package import Platform

extension SparseDataset {
    /// Moves the pages of ranges of rows to memory nodes; does nothing without NUMA.
    package func place(_ ranges: NodeRanges) {
        let spans = ranges.mapped { unsafe rows.rowOffsets[$0] }
        nonzeros.rowOffsets.bind(ranges)
        nonzeros.indices.bind(spans)
        nonzeros.values.bind(spans)
        labels.buffer.bind(ranges)
    }

    /// Frees the memory of the nonzeros of some rows, which must never be read again.
    package func release(rows range: Range<Int>) {
        let span = unsafe rows.rowOffsets[range.lowerBound]..<rows.rowOffsets[range.upperBound]
        nonzeros.indices.release(span)
        nonzeros.values.release(span)
    }

    /// The memory nodes that hold the nonzeros of some rows, according to the kernel; empty without NUMA.
    package func nodes(ofRows range: Range<Int>) -> [Int] {
        let span = unsafe rows.rowOffsets[range.lowerBound]..<rows.rowOffsets[range.upperBound]
        return Set(nonzeros.indices.nodes(ofPagesIn: span) + nonzeros.values.nodes(ofPagesIn: span)).sorted()
    }
}
