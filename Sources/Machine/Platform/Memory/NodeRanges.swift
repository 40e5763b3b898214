// Assigns ranges of array elements to memory nodes. The number of ranges is kept small: each costs a system call and up
// to two memory mappings, and a process may have only 65,530 mappings.

/// Ranges of elements and the memory nodes on which they should lie.
public struct NodeRanges: Sendable, Equatable {
    /// Consecutive elements, which lie on one node or are interleaved page by page over several.
    package struct Piece: Sendable, Equatable {
        package let range: Range<Int>
        /// The memory nodes, ascending.
        package let nodes: [Int]

        package init(range: Range<Int>, nodes: [Int]) {
            self.range = range
            self.nodes = nodes
        }
    }

    /// The pieces, which are ascending and disjoint.
    package let pieces: [Piece]

    /// Interleaves all of `range` page by page over `nodes`, in one piece of any length.
    public init(_ range: Range<Int>, over nodes: [Int]) {
        pieces = range.isEmpty || nodes.isEmpty ? [] : [Piece(range: range, nodes: Set(nodes).sorted())]
    }

    /// Puts each range on its node. `wanted` holds disjoint ranges in any order.
    ///
    /// Adjacent ranges on the same node become one piece. If there are still more than `mostPieces` pieces, adjacent
    /// pieces are merged, and their pages are interleaved over all of their nodes.
    public init(_ wanted: [(range: Range<Int>, node: Int)], mostPieces: Int = 1_024) {
        precondition(mostPieces > 0, "at most \(mostPieces) pieces")
        var merged: [Piece] = []
        for (range, node) in wanted.sorted(by: { $0.range.lowerBound < $1.range.lowerBound }) where !range.isEmpty {
            if let last = merged.last, last.range.upperBound == range.lowerBound, last.nodes == [node] {
                merged[merged.count - 1] = Piece(range: last.range.lowerBound..<range.upperBound, nodes: [node])
            } else {
                merged.append(Piece(range: range, nodes: [node]))
            }
        }
        let piecesPerGroup = (merged.count + mostPieces - 1) / mostPieces
        guard piecesPerGroup > 1 else {
            pieces = merged
            return
        }
        pieces = stride(from: 0, to: merged.count, by: piecesPerGroup).map { first -> Piece in
            let end = min(merged.count, first + piecesPerGroup)
            let range = merged[first].range.lowerBound..<merged[end - 1].range.upperBound
            return Piece(range: range, nodes: Set(merged[first..<end].flatMap(\.nodes)).sorted())
        }
    }

    private init(pieces: [Piece]) { self.pieces = pieces }

    /// Translates the pieces to another array whose data belongs to these elements. `position` maps an element's index
    /// to the index at which its data starts in the other array. `position` must be non-decreasing.
    package func mapped(_ position: (Int) -> Int) -> NodeRanges {
        NodeRanges(
            pieces: pieces.compactMap { piece in
                let range = position(piece.range.lowerBound)..<position(piece.range.upperBound)
                return range.isEmpty ? nil : Piece(range: range, nodes: piece.nodes)
            })
    }
}
