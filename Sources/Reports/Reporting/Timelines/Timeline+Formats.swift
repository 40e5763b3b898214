// Offers the formats in which a timeline is shown or saved. The module Writers implements them.

internal import Platform
package import SwitchModel
import Writers

extension Timeline {
    /// The timeline as text, with a line (a lane) for each port or processor, and a time axis and a legend below.
    ///
    /// Ports and processors that are never busy have no lane. Only the first `maximumRanks` ranks and the last one,
    /// which may be a server, are shown; the last line counts the lanes left out. `name` returns the name of a rank.
    /// Default width: the terminal's, or 110.
    package func lanes(width: Int = Terminal.width ?? 110, maximumRanks: Int = 24, rank name: (Int) -> String) -> String
    {
        drawnLanes(width: width, maximumRanks: maximumRanks, rank: name)
    }

    /// A table of all messages in the order in which they start.
    package func table() -> String {
        var table = TextTable([
            .number("from"), .number("to"), .number("size", unit: "MB"), .number("posted", unit: "s"),
            .number("start", unit: "s"), .number("end", unit: "s"),
        ])
        for passage in passages {
            table.append(
                ["\(passage.from)", "\(passage.to)"]
                    + [passage.megabytes, passage.at, passage.start, passage.end].map { Quantity.plain($0) })
        }
        return table.rendered()
    }

    /// A standalone SVG document with a lane for the work, the send port and the receive port of each rank, a time axis
    /// and a legend. Each block has a tooltip with its message and times. `name` returns the name of a rank.
    ///
    /// `isRing` says that the timeline is that of one ring AllReduce. The drawing then shows its chunks and phases.
    package func svg(title: String, isRing: Bool, rank name: (Int) -> String) -> String {
        var svg = GrowingText()
        draw(into: &svg, title: title, until: end, isRing: isRing, rank: name)
        return svg.text
    }

    /// Writes the SVG document. Its time axis ends at `axisEnd` seconds, or at the last event if that is later.
    package func writeSVG(
        title: String, to path: String, option: String = "\(Setting.svg)", axisEnd: Double, isRing: Bool = false,
        rank name: (Int) -> String
    ) throws {
        var svg = try GrowingText(replacing: path, option: option)
        draw(into: &svg, title: title, until: max(end, axisEnd), isRing: isRing, rank: name)
        try svg.commit()
    }

    /// Writes the timeline to a file in Chrome's trace format, piece by piece.
    package func writeChromeTrace(to path: String, option: String = "\(Setting.trace)", rank name: (Int) -> String)
        throws
    {
        var json = try GrowingText(replacing: path, option: option)
        addChromeTrace(to: &json, rank: name)
        try json.commit()
    }

    /// Writes one JSON object to `path`: the keys of `head`, then the list `events`. `-` is standard output.
    ///
    /// `events` has the messages in the order in which they start, with the keys `from`, `to`, `megabytes`, and in
    /// seconds `at` (when it was posted), `start` and `end`. `head` must encode as an object with at least one key.
    /// Throws like `JSONOutput.write`.
    package func writeJSON(head: some Encodable, to path: String, option: String = "\(Setting.json)") throws {
        let opening = try JSONOutput.text(of: head)
        precondition(opening.hasSuffix("\n}\n"), "no object: \(opening)")
        var json = try GrowingText(replacing: path, option: option)
        // Reopen the object by dropping its closing brace.
        json += opening.dropLast(3) + ",\n  \"events\" : ["
        addEvents(to: &json)
        json += passages.isEmpty ? "]\n}\n" : "\n  ]\n}\n"
        try json.commit()
    }

    /// The part of its run that the timeline shows, such as `the first 12 ms of 1.3 s`.
    package var coverage: String {
        guard let activities else { return "the first \(Quantity.seconds(end - begin))" }
        let whole = Quantity.seconds(activities.seconds)
        return activities.coversWholeRun
            ? "the whole run of \(whole)" : "the first \(Quantity.seconds(activities.coveredSeconds)) of \(whole)"
    }

    /// The maximum numbers of events and ranks in a PDF or PNG. The converter cannot handle many more.
    private static let limits = (events: 50_000, ranks: 256)

    /// The content of a file with the drawing of `svg(title:isRing:rank:)`. The time axis ends at `axisEnd` seconds,
    /// or at the last event if that is later.
    ///
    /// Throws `InputError` at `place` if the timeline is too large for the format, or if the converter is not
    /// installed.
    package func drawing(
        as format: Gnuplot.Format, title: String, axisEnd: Double = 0, isRing: Bool = false, at place: String,
        rank name: (Int) -> String
    ) throws -> [UInt8] {
        let events = passages.count + work.count + (activities?.spans.count ?? 0)
        guard format == .svg || (events <= Self.limits.events && ranks <= Self.limits.ranks) else {
            throw InputError(
                at: place, found: "\(Quantity.grouped(events)) events of \(Quantity.grouped(ranks)) ranks",
                expected: "at most \(Quantity.grouped(Self.limits.events)) events and \(Self.limits.ranks) ranks for "
                    + "PDF and PNG; SVG has no limit")
        }
        var svg = GrowingText()
        draw(into: &svg, title: title, until: max(end, axisEnd), isRing: isRing, rank: name)
        return try SVGConverter.convert(svg.text, to: format)
    }
}
