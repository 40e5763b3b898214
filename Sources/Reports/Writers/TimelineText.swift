// Draws timelines on a terminal, with one line per port or processor.

package import SwitchModel

extension Timeline {
    /// Draws the lanes in `width` characters. `lanes(width:maximumRanks:rank:)` documents the arguments.
    package func drawnLanes(width: Int, maximumRanks: Int, rank name: (Int) -> String) -> String {
        let all = TimelineLanes(of: self).lanes.filter { !$0.segments.isEmpty }
        guard !all.isEmpty else { return "nothing happens in this timeline\n" }
        let lanes = all.filter { $0.rank < maximumRanks || $0.rank == ranks - 1 }
        let names = lanes.map { name($0.rank) + [" step ", " work ", " send ", " recv "][$0.place.rawValue] }
        let margin = names.map(\.terminalWidth).max() ?? 0
        // Each lane has a `|` at both ends.
        let columns = max(20, width - margin - 2)
        let axis = TimelineAxis(from: begin, to: end, marks: max(5, columns / 10))
        func column(_ seconds: Double) -> Int {
            let share = end > begin ? (seconds - begin) / (end - begin) : 0
            return Int((share * Double(columns)).rounded())
        }

        var text = ""
        for (lane, laneName) in zip(lanes, names) {
            var cells = [Character](repeating: " ", count: columns)
            for segment in lane.segments {
                let range = column(segment.start)..<column(segment.end)
                switch segment.kind {
                case .computing:
                    cells.fill(range, with: "▒")
                    let tau = work[segment.index].staleness.map { "tau \($0)" } ?? ""
                    if tau.count < range.count { cells.replaceSubrange(range.prefix(tau.count), with: tau) }
                case .stage:
                    let label = ("[" + stages[segment.index].name).prefix(range.count)
                    cells.replaceSubrange(range.prefix(label.count), with: label)
                case .activity:
                    // The characters stand for computing, waiting and transfer.
                    cells.fill(range, with: ["▒", "-", "="][spans[segment.index].activity.rawValue])
                case .coding: cells.fill(range, with: "▚")
                case .waiting: cells.fill(range, with: "·")
                case .latency: cells.fill(range, with: "░")
                case .transfer:
                    cells.fill(range, with: lane.place == .send ? "█" : "▓")
                    let passage = passages[segment.index]
                    let peer = lane.place == .send ? ">\(passage.to)" : "<\(passage.from)"
                    if peer.count < range.count { cells.replaceSubrange(range.prefix(peer.count), with: peer) }
                }
            }
            text += String(repeating: " ", count: margin - laneName.terminalWidth) + "\(laneName)|\(String(cells))|\n"
        }
        text += String(repeating: " ", count: margin) + axisLine(axis, columns: columns, column: column)
        text +=
            String(repeating: " ", count: margin) + " waiting ·  latency ░  sending █>to  receiving ▓<from"
            + (work.isEmpty ? "" : "  computing ▒") + (work.contains(where: \.isCoding) ? "  coding ▚" : "") + "\n"
        if !spans.isEmpty {
            text += String(repeating: " ", count: margin) + " work: computing ▒  waiting -  transfer =\n"
        }
        if lanes.count < all.count { text += "\(all.count - lanes.count) more lanes are not shown\n" }
        return text
    }

    /// The line below the lanes, with a `^` and a label at each mark that has room.
    private func axisLine(_ axis: TimelineAxis, columns: Int, column: (Double) -> Int) -> String {
        var line: [Character] = []
        for mark in axis.marks {
            // A label goes to the right of its mark, or to the left if the line ends there.
            let caret = 1 + column(mark)
            let label = axis.label(mark) + (mark == axis.marks.first ? " " + axis.unit : "")
            let isAtEnd = caret + 1 + label.count > columns + 2
            let start = isAtEnd ? min(caret, columns) - label.count : caret
            guard start >= line.count else { continue }
            line += String(repeating: " ", count: start - line.count)
            line += (isAtEnd ? label + "^" : "^" + label) + " "
        }
        return String(line).trimmedAtEnd + "\n"
    }
}

extension [Character] {
    fileprivate mutating func fill(_ range: Range<Int>, with character: Character) {
        for index in range { self[index] = character }
    }
}
