// Draws timelines as SVG, in the style of the book's figures.

package import SwitchModel

extension Timeline {
    private static let stageStyles =
        ".fetch { fill: #8a6d3b } .compute { fill: #666 } .communicate { fill: #2b6cb0 } .update { fill: #2f855a }\n"
    /// Activities have no white border, which would hide the short ones.
    private static let activityStyles = """
        .worker-computing { fill: #9b9b9b } .worker-waiting { fill: #d9534f } .worker-transfer { fill: #2a9d8f }
        svg rect[class^="worker-"] { stroke: none }

        """

    private static func style(of activity: Activity) -> String { "worker-" + activity.name }

    /// The styles that the legend explains, with their texts.
    private var legend: [(style: String, text: String)] {
        let computes = !spans.isEmpty || work.contains { !$0.isCoding }
        let ports = [
            ("waiting", "waiting for a port"), ("latency", "latency"), ("send", "sending"), ("receive", "receiving"),
        ]
        var legend = computes ? [("computing", "computing")] : []
        if work.contains(where: \.isCoding) { legend.append(("coding", "coding")) }
        if spans.isEmpty { return legend + ports }
        legend += [Activity.waiting, .transfer].map { (Self.style(of: $0), $0.name) }
        return passages.isEmpty ? legend : legend + ports
    }

    /// Appends the SVG document, with a time axis that ends at `end` seconds. `name` returns the name of a rank.
    package func draw(
        into svg: inout GrowingText, title: String, until end: Double, isRing: Bool, rank name: (Int) -> String
    ) {
        let ring = isRing ? RingSteps(of: self) : nil
        let lanes = TimelineLanes(of: self).lanes.filter { !$0.segments.isEmpty }
        // The margins and sizes, in pixels.
        let left = 120.0
        let right = 30.0
        let top = 70.0
        let laneHeight = 20.0
        let plotWidth = 1000.0
        let characterWidth = 6.0
        let bottom = top + Double(lanes.count) * laneHeight
        let axis = TimelineAxis(from: begin, to: end, marks: 12)
        func x(_ seconds: Double) -> Double { left + (end > begin ? (seconds - begin) / (end - begin) * plotWidth : 0) }
        func svgNumber(_ value: Double) -> String { Self.hundredths(value) }
        let names = (0..<ranks).map { HTML.escaped(name($0)) }
        // Most messages have the same size, so its text is reused.
        var cachedSize = (megabytes: -1.0, text: "")

        svg += HTML.drawing(
            title, width: svgNumber(left + plotWidth + right), height: svgNumber(bottom + 50), fontSize: 11,
            """
            <style>
            .computing { fill: #9b9b9b } .coding { fill: #7b5ea7 }
            .waiting { fill: #cfe2f9 } .latency { fill: #f6d155 } .send { fill: #4a90d9 } .receive { fill: #ee8f3d }
            \(stages.isEmpty ? "" : Self.stageStyles)\(spans.isEmpty ? "" : Self.activityStyles)\
            .lane { stroke: #ddd } .mark { stroke: #999 } rect[class] { stroke: #fff; stroke-width: 0.5 }
            </style>
            """)
        let entries = legend
        for (index, (style, text)) in entries.enumerated() {
            let legendX = left + Double(index) * min(140, plotWidth / Double(entries.count))
            svg += "<rect class=\"\(style)\" x=\"\(svgNumber(legendX))\" y=\"36\" width=\"14\" height=\"12\"/>"
            svg += "<text x=\"\(svgNumber(legendX + 19))\" y=\"46\">\(text)</text>\n"
        }
        for (position, kind) in RankStage.Kind.allCases.filter({ kind in stages.contains { $0.kind == kind } })
            .enumerated()
        {
            let legendX = Int(left) + 140 * position
            svg += "<rect class=\"\(kind)\" x=\"\(legendX)\" y=\"53\" width=\"14\" height=\"12\"/>"
            svg += "<text x=\"\(legendX + 19)\" y=\"63\">stage: \(kind)</text>\n"
        }
        for phase in RingSteps.Phase.allCases {
            let ofPhase = zip(passages, ring?.steps ?? []).filter { $1.phase == phase }.map(\.0)
            guard let first = ofPhase.map(\.start).min(), let last = ofPhase.map(\.end).max() else { continue }
            svg += """
                <path d="M\(svgNumber(x(first) + 1)) 70 v-5 H\(svgNumber(x(last) - 1)) v5" fill="none" stroke="#999"/>\
                <text x="\(svgNumber(x((first + last) / 2)))" y="61" text-anchor="middle">\(phase.rawValue)</text>

                """
        }
        for mark in axis.marks {
            svg += """
                <line class="mark" x1="\(svgNumber(x(mark)))" x2="\(svgNumber(x(mark)))" y1="\(svgNumber(top))" y2="\(svgNumber(bottom + 5))" \
                stroke-dasharray="2 3"/><text x="\(svgNumber(x(mark)))" y="\(svgNumber(bottom + 18))" text-anchor="middle">\
                \(axis.label(mark))</text>

                """
        }
        svg += "<text x=\"\(svgNumber(left + plotWidth / 2))\" y=\"\(svgNumber(bottom + 36))\" text-anchor=\"middle\">"
        svg += "time (\(axis.unit))</text>\n"

        for (index, lane) in lanes.enumerated() {
            let y = top + Double(index) * laneHeight
            svg += """
                <line class="lane" x1="10" x2="\(svgNumber(left + plotWidth))" y1="\(svgNumber(y + laneHeight))" y2="\(svgNumber(y + laneHeight))"/>\
                <text x="\(svgNumber(left - 8))" y="\(svgNumber(y + 14))" text-anchor="end">\
                \(names[lane.rank]) \(lane.place == .processor ? "" : "\(lane.place)")</text>

                """
            let blockTop = svgNumber(y + 2)
            let blockHeight = svgNumber(laneHeight - 4)
            // Stages without duration are drawn last, as marks on top of their neighbours.
            for segment in lane.segments.filter({ $0.start < $0.end }) + lane.segments.filter({ $0.start == $0.end }) {
                var start = x(segment.start)
                var width = x(segment.end) - x(segment.start)
                var style = segment.kind.rawValue
                var tooltip = ""
                var label = String?.none
                if lane.place == .stages {
                    let stage = stages[segment.index]
                    if stage.start == stage.end {
                        start = stage.kind == .fetch ? start : start - 4
                        width = 4
                    }
                    style = stage.kind.rawValue
                    tooltip = "\(HTML.escaped(stage.name)), start \(stage.start) s, end \(stage.end) s"
                    // If the full name of a communication stage does not fit, use its last word, such as "gradients" or
                    // "models".
                    let short = stage.kind == .communicate ? String(stage.name.split(separator: " ").last ?? "") : style
                    label = [stage.name, short].first { characterWidth * Double($0.count) <= width }.map {
                        HTML.escaped($0)
                    }
                } else if segment.kind == .activity {
                    let activity = spans[segment.index].activity
                    style = Self.style(of: activity)
                    tooltip = "\(activity.name), start \(segment.start) s, end \(segment.end) s"
                } else if lane.place == .processor {
                    let tau = work[segment.index].staleness.map { "tau \($0)" }
                    tooltip = "\(style), \(tau.map { $0 + ", " } ?? "")start \(segment.start) s, end \(segment.end) s"
                    label = width >= 36 ? tau : nil
                } else {
                    let passage = passages[segment.index]
                    if passage.megabytes != cachedSize.megabytes {
                        cachedSize = (passage.megabytes, NumberText.plain(passage.megabytes))
                    }
                    tooltip = """
                        \(style): \(names[passage.from]) to \(names[passage.to]), \(cachedSize.text) MB, posted \
                        \(passage.at) s, start \(passage.start) s, end \(passage.end) s
                        """
                    if segment.kind == .transfer {
                        style = "\(lane.place)"
                        if width >= 24 {
                            let (word, peer) = lane.place == .send ? ("to", passage.to) : ("from", passage.from)
                            let chunk = ring.map { "chunk \($0.steps[segment.index].chunk)" }
                            let texts = chunk.map { ["\($0) \(word) \(peer)", $0, "#" + $0.drop { !$0.isNumber }] }
                            label = (texts ?? ["\(word) \(peer)", "\(peer)"]).first {
                                characterWidth * Double($0.count) <= width
                            }
                        }
                    }
                }
                svg += """
                    <rect class="\(style)" x="\(svgNumber(start))" y="\(blockTop)" width="\(svgNumber(width))" \
                    height="\(blockHeight)"><title>\(tooltip)</title></rect>
                    """
                if let label {
                    svg += """
                        <text x="\(svgNumber(start + width / 2))" y="\(svgNumber(y + 14))" text-anchor="middle" \
                        fill="#fff">\(label)</text>
                        """
                }
                svg += "\n"
            }
        }
        svg += "</svg>\n"
    }

    /// Formats `value` with at most two decimals and no trailing zeros. It must be at least 0 and below 2^53.
    ///
    /// This is faster than `NumberText`, which matters because a drawing has five such numbers for each message.
    package static func hundredths(_ value: Double) -> String {
        let (whole, rest) = Int((value * 100).rounded()).quotientAndRemainder(dividingBy: 100)
        if rest == 0 { return String(whole) }
        if rest % 10 == 0 { return "\(whole).\(rest / 10)" }
        return rest < 10 ? "\(whole).0\(rest)" : "\(whole).\(rest)"
    }
}
