// Draws communication graphs as text and as SVG.

internal import Glibc
internal import Platform
import Writers

/// A communication graph: its ranks, and the weighted edges of each round.
package struct GraphDrawing: Sendable {
    /// An edge of one round. In the receiver's average, the sender's model has the weight `weight`.
    package struct Edge: Sendable {
        let from: Int
        let to: Int
        let weight: Double
    }

    private let ranks: Int
    /// The weight of each rank's own model in its average, by round and rank.
    private let ownWeights: [[Double]]
    /// The edges of each round.
    private let rounds: [[Edge]]
    /// The number of columns if the ranks form a grid that wraps around; nil to draw them on a circle.
    var gridColumns: Int?

    /// The largest number of ranks that `text` draws.
    static let mostAsText = 40

    init(ranks: Int, ownWeights: [[Double]], rounds: [[Edge]]) {
        self.ranks = ranks
        self.ownWeights = ownWeights
        self.rounds = rounds
    }

    /// The mixing matrix of each round, with a row per receiver and a column per sender. Larger weights are darker.
    ///
    /// Rounds are side by side, as many as fit into `width`. Empty for more than `mostAsText` ranks.
    package func text(width: Int?) -> String {
        guard ranks <= Self.mostAsText else { return "" }
        let shades: [(Double, Character)] = [(0.75, "█"), (0.5, "▓"), (0.25, "▒"), (0, "░")]
        func shade(_ weight: Double) -> Character { shades.first { weight > $0.0 }?.1 ?? "·" }
        let digits = "\(max(0, ranks - 1))".count
        // A block has the lines of one round, and a band has the blocks that stand side by side, 3 spaces apart.
        let blocks = rounds.indices.map { round -> [String] in
            var cells = [[Double]](repeating: [Double](repeating: 0, count: ranks), count: ranks)
            for edge in rounds[round] { cells[edge.to][edge.from] += edge.weight }
            for rank in 0..<ranks { cells[rank][rank] += ownWeights[round][rank] }
            let title =
                rounds.count == 1 ? "weight of each model (column) in each rank's average (row)" : "round \(round)"
            let lines = cells.enumerated().map { rank, row in
                "\(rank)".padded(to: digits, .right) + " " + String(row.map(shade))
            }
            return ([title] + lines).map { $0.padded(to: max(title.count, digits + 1 + ranks)) }
        }
        let blockWidth = (blocks.first?.first?.count ?? 0) + 3
        let blocksPerBand = max(1, min(blocks.count, ((width ?? 100) + 3) / max(1, blockWidth)))
        var text = ""
        for start in stride(from: 0, to: blocks.count, by: blocksPerBand) {
            let band = blocks[start..<min(blocks.count, start + blocksPerBand)]
            for line in 0...ranks { text += band.map { $0[line] }.joined(separator: "   ").trimmedAtEnd + "\n" }
            if start + blocksPerBand < blocks.count { text += "\n" }
        }
        return text
    }

    /// A standalone SVG document with a circle or a grid of ranks for each round. Edges with larger weights are
    /// thicker, and one-way edges have an arrow.
    package func svg(title: String) -> String {
        // Each round has a square of `size` pixels, with a margin of `top` above it.
        let size = 320.0
        let top = 50.0
        let radius = 125.0
        let columns = min(4, max(1, rounds.count))
        let rows = (rounds.count + columns - 1) / max(1, columns)
        var svg = HTML.drawing(
            title, width: "\(Int(size) * columns)", height: "\(Int(top + size) * rows + 10)", fontSize: 12,
            """
            <defs><marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="7" markerHeight="7" orient="auto">\
            <path d="M0 1 L8 4 L0 7 z" fill="#4a90d9"/></marker></defs>
            <style>.edge { stroke: #4a90d9; fill: none } .rank { fill: #fff; stroke: #333 }</style>
            """)
        // `gap` is the distance between neighbours in a grid that is at most 280 pixels wide and high.
        let grid = gridColumns.map { (columns: $0, rows: ranks / $0, gap: 280 / Double(max($0, ranks / $0))) }
        let isCrowded = ranks > 40 || grid.map { $0.gap < 40 } == true
        let dotRadius = isCrowded ? 4.0 : 12.0
        func number(_ value: Double) -> String { "\((value * 100).rounded() / 100)" }
        for (round, edges) in rounds.enumerated() {
            let centreX = size * (Double(round % columns) + 0.5)
            let centreY = (top + size) * Double(round / columns) + top + size / 2
            func position(of rank: Int) -> (x: Double, y: Double) {
                if let grid {
                    let (row, column) = rank.quotientAndRemainder(dividingBy: grid.columns)
                    return (
                        centreX + grid.gap * (Double(column) - Double(grid.columns - 1) / 2),
                        centreY + grid.gap * (Double(row) - Double(grid.rows - 1) / 2)
                    )
                }
                let angle = 2 * Double.pi * Double(rank) / Double(max(1, ranks))
                return (centreX + radius * sin(angle), centreY - radius * cos(angle))
            }
            if rounds.count > 1 {
                let titleY = centreY - size / 2 + 4
                svg +=
                    "<text x=\"\(number(centreX))\" y=\"\(number(titleY))\" text-anchor=\"middle\">round \(round)</text>\n"
            }
            func edgeID(from: Int, to: Int) -> Int { from * ranks + to }
            let edgeIDs = Set(edges.map { edgeID(from: $0.from, to: $0.to) })
            for edge in edges {
                // Two opposite edges are drawn as one line.
                let isBothWays = edgeIDs.contains(edgeID(from: edge.to, to: edge.from))
                if isBothWays && edge.from > edge.to { continue }
                let a = position(of: edge.from)
                let b = position(of: edge.to)
                let length = ((b.x - a.x) * (b.x - a.x) + (b.y - a.y) * (b.y - a.y)).squareRoot()
                let tooltip =
                    "<title>\(edge.from) \(isBothWays ? "–" : "→") \(edge.to): \(Quantity.plain(edge.weight))</title>"
                // An edge that wraps around leaves the grid at one side, and comes back at the other.
                if let gap = grid?.gap, length > 1.5 * gap {
                    let (dx, dy) = (0.5 * gap * (b.x - a.x) / length, 0.5 * gap * (b.y - a.y) / length)
                    svg += """
                        <path class="edge" d="M\(number(a.x)) \(number(a.y)) l\(number(-dx)) \(number(-dy)) \
                        M\(number(b.x)) \(number(b.y)) l\(number(dx)) \(number(dy))" stroke-dasharray="3 2" \
                        stroke-width="\(number(0.5 + 3 * edge.weight))">\(tooltip)</path>

                        """
                    continue
                }
                // The share by which a one-way edge is shortened, so that its arrow ends at the receiver's circle.
                let cut = isBothWays || length == 0 ? 0 : dotRadius / length
                svg += """
                    <line class="edge" x1="\(number(a.x))" y1="\(number(a.y))" x2="\(number(b.x - cut * (b.x - a.x)))" \
                    y2="\(number(b.y - cut * (b.y - a.y)))" stroke-width="\(number(0.5 + 3 * edge.weight))"\
                    \(isBothWays ? "" : " marker-end=\"url(#arrow)\"")>\(tooltip)</line>

                    """
            }
            for rank in 0..<ranks {
                let p = position(of: rank)
                svg += "<circle class=\"rank\" cx=\"\(number(p.x))\" cy=\"\(number(p.y))\" r=\"\(number(dotRadius))\"/>"
                if !isCrowded {
                    svg += "<text x=\"\(number(p.x))\" y=\"\(number(p.y + 4))\" text-anchor=\"middle\">\(rank)</text>"
                }
                svg += "\n"
            }
        }
        return svg + "</svg>\n"
    }
}
