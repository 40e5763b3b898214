// Draws the machines of a timeline and the switch between them.

package import Platform
package import SwitchModel
import Writers

extension Timeline {
    private static let mostMachines = 64

    /// A standalone SVG document with the machines, the switch, and the megabytes that pass each port (Figures 1.2 and
    /// 1.5 of the book). Ranks from `workers` on are servers, which stand above the switch.
    ///
    /// The timeline must have kept its messages. Throws if there are more than 64 machines.
    package func machinesSVG(title: String, workers: Int) throws(InputError) -> String {
        guard ranks <= Self.mostMachines else {
            throw InputError(at: "the figure", found: "\(ranks) machines", expected: "at most \(Self.mostMachines)")
        }
        var megabytes = Array(repeating: (sent: 0.0, received: 0.0), count: ranks)
        for passage in passages {
            megabytes[passage.from].sent += passage.megabytes
            megabytes[passage.to].received += passage.megabytes
        }
        let servers = ranks - workers
        let width = max(560, 170 * max(workers, servers) + 20)
        let switchTop = servers > 0 ? 150 : 45
        let linkLength = 65
        let boxHeight = 40
        func machine(_ text: String, x: Int, y: Int, width: Int, style: String) -> String {
            """
            <rect class="\(style)" x="\(x - width / 2)" y="\(y)" width="\(width)" height="\(boxHeight)" rx="6"/>\
            <text x="\(x)" y="\(y + 25)" text-anchor="middle">\(text)</text>

            """
        }
        /// A vertical arrow with its megabytes. `side` is -1 for the left of `x`, and 1 for the right.
        func port(_ megabytes: Double, x: Int, from: Int, to: Int, side: Int) -> String {
            """
            <line x1="\(x + 12 * side)" y1="\(from)" x2="\(x + 12 * side)" y2="\(to)"/>\
            <text x="\(x + 18 * side)" y="\((from + to) / 2 + 4)" text-anchor="\(side < 0 ? "end" : "start")">\
            \(Quantity.plain(megabytes, digits: 3)) MB</text>

            """
        }
        var svg = HTML.drawing(
            title, width: "\(width)", height: "\(switchTop + 2 * boxHeight + linkLength + 40)", fontSize: 12,
            """
            <defs><marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="7" markerHeight="7" orient="auto">\
            <path d="M0 1 L8 4 L0 7 z" fill="#333"/></marker></defs>
            <style>line { stroke: #333; stroke-width: 1.5; marker-end: url(#arrow) } .switch { fill: #e4e4e4 } \
            .worker { fill: #cfe2f6 } .server { fill: #fbe0bd }</style>
            """)
        svg += machine("switch", x: width / 2, y: switchTop, width: width - 20, style: "switch")
        for rank in 0..<ranks {
            let isServer = rank >= workers
            let (index, count, role) = isServer ? (rank - workers, servers, "server") : (rank, workers, "worker")
            // The middle of the machine's part of the switch's width.
            let x = 10 + (width - 20) * (2 * index + 1) / (2 * count)
            // The heights at which the link meets the switch and the machine.
            let near = isServer ? switchTop : switchTop + boxHeight
            let far = isServer ? near - linkLength : near + linkLength
            svg += machine("\(role) \(rank)", x: x, y: isServer ? far - boxHeight : far, width: 110, style: role)
            svg += port(megabytes[rank].sent, x: x, from: far, to: near, side: -1)
            svg += port(megabytes[rank].received, x: x, from: near, to: far, side: 1)
        }
        let note = "Each machine has a send port and a receive port. A port carries one message at a time."
        return svg + "<text x=\"10\" y=\"\(switchTop + 2 * boxHeight + linkLength + 28)\">\(note)</text>\n</svg>\n"
    }
}
