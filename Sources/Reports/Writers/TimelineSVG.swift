// Draws timelines as SVG, in the style of the book's figures.

package import SwitchModel

/// The CSS class and the texts of the rectangle that shows one segment of a lane.
private struct SegmentLook {
    let style: String
    let tooltip: String
    /// The text inside the rectangle; nil if it has none, or none fits.
    var label: String?
}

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
        addLegend(to: &svg, left: left, width: plotWidth)
        // A bracket above the lanes spans each phase of a ring.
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
                let look: SegmentLook
                switch lane.place {
                case .stages:
                    let stage = stages[segment.index]
                    if stage.start == stage.end {
                        // A fetch begins an iteration, so its mark lies after its time. Other marks lie before theirs.
                        width = 4
                        if stage.kind != .fetch { start -= width }
                    }
                    look = Self.stageLook(stage, width: width)
                case .processor: look = workLook(segment, width: width)
                case .send, .receive:
                    let megabytes = passages[segment.index].megabytes
                    if megabytes != cachedSize.megabytes { cachedSize = (megabytes, NumberText.plain(megabytes)) }
                    look = messageLook(
                        segment, at: lane.place, width: width, names: names, sizeText: cachedSize.text, ring: ring)
                }
                svg += """
                    <rect class="\(look.style)" x="\(svgNumber(start))" y="\(blockTop)" width="\(svgNumber(width))" \
                    height="\(blockHeight)"><title>\(look.tooltip)</title></rect>
                    """
                if let label = look.label {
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

    /// Appends a line with the entries of `legend`, and a line with the kinds of stages that occur.
    private func addLegend(to svg: inout GrowingText, left: Double, width: Double) {
        let entries = legend
        for (index, (style, text)) in entries.enumerated() {
            let x = left + Double(index) * min(140, width / Double(entries.count))
            svg += "<rect class=\"\(style)\" x=\"\(Self.hundredths(x))\" y=\"36\" width=\"14\" height=\"12\"/>"
            svg += "<text x=\"\(Self.hundredths(x + 19))\" y=\"46\">\(text)</text>\n"
        }
        let kinds = RankStage.Kind.allCases.filter { kind in stages.contains { $0.kind == kind } }
        for (index, kind) in kinds.enumerated() {
            let x = Int(left) + 140 * index
            svg += "<rect class=\"\(kind)\" x=\"\(x)\" y=\"53\" width=\"14\" height=\"12\"/>"
            svg += "<text x=\"\(x + 19)\" y=\"63\">stage: \(kind)</text>\n"
        }
    }

    private static func stageLook(_ stage: RankStage, width: Double) -> SegmentLook {
        let style = stage.kind.rawValue
        // If the full name of a communication stage does not fit, use its last word, such as "gradients" or "models".
        let short = stage.kind == .communicate ? String(stage.name.split(separator: " ").last ?? "") : style
        return SegmentLook(
            style: style, tooltip: "\(HTML.escaped(stage.name)), start \(stage.start) s, end \(stage.end) s",
            label: firstLabel(of: [stage.name, short], fitting: width).map { HTML.escaped($0) })
    }

    private func workLook(_ segment: TimelineLanes.Segment, width: Double) -> SegmentLook {
        let times = "start \(segment.start) s, end \(segment.end) s"
        if segment.kind == .activity {
            let activity = spans[segment.index].activity
            return SegmentLook(style: Self.style(of: activity), tooltip: "\(activity.name), \(times)")
        }
        let style = segment.kind.rawValue
        let tau = work[segment.index].staleness.map { "tau \($0)" }
        let tooltip = "\(style), \(tau.map { $0 + ", " } ?? "")\(times)"
        return SegmentLook(style: style, tooltip: tooltip, label: width >= 36 ? tau : nil)
    }

    /// `names` has the name of each rank, and `sizeText` the message's size in megabytes.
    private func messageLook(
        _ segment: TimelineLanes.Segment, at port: TimelineLanes.Place, width: Double, names: [String],
        sizeText: String, ring: RingSteps?
    ) -> SegmentLook {
        let passage = passages[segment.index]
        let tooltip = """
            \(segment.kind.rawValue): \(names[passage.from]) to \(names[passage.to]), \(sizeText) MB, posted \
            \(passage.at) s, start \(passage.start) s, end \(passage.end) s
            """
        guard segment.kind == .transfer else { return SegmentLook(style: segment.kind.rawValue, tooltip: tooltip) }
        guard width >= 24 else { return SegmentLook(style: "\(port)", tooltip: tooltip) }
        let (word, peer) = port == .send ? ("to", passage.to) : ("from", passage.from)
        var labels = ["\(word) \(peer)", "\(peer)"]
        if let chunk = ring?.steps[segment.index].chunk {
            labels = ["chunk \(chunk) \(word) \(peer)", "chunk \(chunk)", "#\(chunk)"]
        }
        return SegmentLook(style: "\(port)", tooltip: tooltip, label: Self.firstLabel(of: labels, fitting: width))
    }

    /// The first of `labels` that fits into `width` pixels.
    private static func firstLabel(of labels: [String], fitting width: Double) -> String? {
        let characterWidth = 6.0
        return labels.first { characterWidth * Double($0.count) <= width }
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
