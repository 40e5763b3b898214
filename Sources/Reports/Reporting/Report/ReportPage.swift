// Makes the HTML page of `relaxed report`, one file that needs no network, scripts or fonts.

internal import Measurement
internal import Platform
import Writers

extension ReportFigures {
    /// The HTML page with the main figures, a table of the runs, and the origin of the records.
    ///
    /// If `theme` is nil, the page follows the light or dark setting of the reader's system. The table shows the time
    /// that each group of runs took to reach `targetLoss`. The default is the target of the runs, or else the worst
    /// mean final loss among the groups that improved.
    ///
    /// `title` is the name of the page. Default: the paths of the records. Throws if gnuplot is not installed.
    package func page(theme: FigureTheme?, targetLoss: Double?, title: String?) throws -> String {
        let more = records.count > 5 ? " and \(records.count - 5) more" : ""
        let files = records.prefix(5).map(\.path).joined(separator: ", ") + more
        if survey != nil {
            return Self.document(title: title ?? surveyTitle, theme: theme, try surveyBody(targetLoss: targetLoss))
        }
        var page = "<p>\(HTML.escaped(files))</p>\n" + verdict + verdictOnRuns + warningList
        page += ModelCheck.section(for: groups)
        var withTarget = self
        let needsCommonTarget = groups.count > 1 && !hasStudyTarget
        withTarget.targetLoss = targetLoss ?? (needsCommonTarget ? commonLoss : nil)
        let layout = PageLayout(withTarget)
        // Two figures fill a row of the page, and so does one with several panels.
        let firstRow = layout.answers.first?.first?.hasSeparatePanels == true ? 1 : 2
        for figures in layout.answers.prefix(firstRow) { page += try Self.section(figures) }
        page += stalenessFindings + studySection()
        for figures in layout.answers.dropFirst(firstRow) { page += try Self.section(figures) }
        page += runsSection(targetLoss: targetLoss)
        for figures in layout.details { page += try Self.section(figures) }
        for (title, timeline, isRing) in timelines {
            page += "<section><h2>\(HTML.escaped("Timeline: " + title))</h2><div class=\"wide timeline\">"
            page += timeline.svg(title: title, isRing: isRing) { "\($0)" } + "</div></section>\n"
        }
        let shown = Set((layout.answers + layout.details).joined().map(\.name))
        let others = all.map(\.name).filter { !shown.contains($0) }
        if !others.isEmpty {
            page += "<section class=\"others\"><details><summary>More figures, for <code>relaxed report --figure</code>"
            page += "</summary><p>\(HTML.escaped(others.joined(separator: ", ")))</p></details></section>\n"
        }
        return Self.document(
            title: title ?? "RelaxedSGD", name: title ?? "RelaxedSGD: " + files, theme: theme, page + origin)
    }

    /// A whole page. `name` is for the browser's tab. Default: `title`.
    static func document(title: String, name: String? = nil, theme: FigureTheme?, _ body: String) -> String {
        """
        <!doctype html>
        <html lang="en"><head><meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>\(HTML.escaped(name ?? title))</title>
        <style>
        \(style(theme))
        </style></head><body>
        \(PageDrawing.shapes)
        <main><h1>\(HTML.escaped(title))</h1>\(body)</main></body></html>

        """
    }

    /// The paragraph that names the best run. It is empty for `relaxed staleness`, whose runs do not compete.
    private var verdictOnRuns: String {
        // A real run does not compete with its own simulation, so simulations are left out.
        let simulated = ModelCheck.all(in: groups).map(\.modelled.label)
        let contestants = groups.filter { !simulated.contains($0.label) && !$0.runs[0].isOfLog }
        guard verb != "staleness", let verdict = RunVerdict(contestants.map { ($0.label, $0.summary) })
        else { return "" }
        return verdict.lines.map { "<p class=\"verdict\">\(HTML.escaped($0.asTitle)).</p>\n" }.joined()
    }

    /// The subcommand, such as `train`, that wrote the first record with runs.
    var verb: String? { records.first { !$0.runs.isEmpty }?.content.commandLine?.dropFirst().first }

    /// The heading of the section on the records' origin. Every page has it.
    package static let originTitle = "Where the figures come from"

    var origin: String { "<section class=\"origin\"><h2>\(Self.originTitle)</h2>\n" + environments + "</section>\n" }

    /// The warnings about results on the page that could mislead. Groups with the same warning share a line.
    var warnings: [String] {
        let ofRuns = RunWarnings.lines(groups.map { ($0.label, $0.summary.warnings ?? []) })
        let ofRecords = zip(records, StoredRecord.shortNames(of: records)).flatMap { record, file in
            (record.content.warnings ?? []).map { (records.count > 1 ? file + ": " : "") + $0 }
        }
        // A survey compares each algorithm only with itself, and a study tunes its step sizes.
        let trained = groups.map { $0.runs[0] }.filter { !$0.isOfLog }
        let isFair = records.allSatisfy { $0.content.survey != nil } || groups.flatMap(\.runs).areOfStudy
        let all = ofRecords + (isFair ? [] : RunWarnings.unfairDefaults(of: trained)) + ofRuns
        // A busy machine disturbs all parts of a record alike.
        let onLoad = all.first { $0.contains(MachineLoad.lead) }
        return all.filter { records.count > 1 || $0 == onLoad || !$0.contains(MachineLoad.lead) }
    }

    var warningList: String {
        func list(_ texts: [String], _ name: String) -> String {
            texts.isEmpty
                ? "" : "<ul class=\"\(name)\">" + texts.map { "<li>\(HTML.escaped($0))</li>" }.joined() + "</ul>\n"
        }
        // Skip the notes that are warnings, because `warnings` already includes them.
        let notes = groups.flatMap { $0.runs[0].notes }.filter { !$0.isWarning }.map(\.description).distinct
        let counts = groups.compactMap { group in
            group.runs[0].remarkOnCountOfGossip.map { "\(group.algorithm): \($0)" }
        }
        return list(warnings, "warnings") + list(notes + counts.distinct, "notes")
    }

    /// A figure with its caption, as HTML.
    static func element(_ whole: Figure) throws -> String {
        let (figure, commonLabel) = whole.framed.withShortLabels
        let caption = figure.caption + (commonLabel.map { " All curves: \($0)." } ?? "")
        let name = HTML.escaped(figure.name)
        return "<figure id=\"\(name)\">" + (try Gnuplot.element(figure))
            + "<figcaption>\(HTML.escaped(caption)) <code>\(name)</code></figcaption></figure>"
    }

    /// One figure, or one measure against several axes. Radio buttons select the axis, through CSS and without a
    /// script.
    static func section(_ figures: [Figure]) throws -> String {
        guard let first = figures.first else { return "" }
        if figures.count == 1 {
            return "<section><h2>\(HTML.escaped(first.title))</h2>" + (try element(first)) + "</section>\n"
        }
        var text = "<section class=\"curves\"><h2>\(HTML.escaped(first.y.label.asTitle))</h2>\n"
        for (index, figure) in figures.enumerated() {
            text += "<label><input type=\"radio\" name=\"\(HTML.escaped(first.name))\" class=\"axis-\(index)\""
            text += "\(index == 0 ? " checked" : "")>\(HTML.escaped(figure.x.label))</label>\n"
        }
        for (index, figure) in figures.enumerated() {
            text += "<div class=\"curve-\(index)\">" + (try element(figure)) + "</div>\n"
        }
        return text + "</section>\n"
    }

    /// A table for each record, with its command, machine, toolchain and start time.
    private var environments: String {
        records.map(\.content).enumerated().map { index, content in
            let machine = content.machine.map {
                "\($0.processor), \($0.onlineCPUs) CPUs, \(Quantity.bytes($0.memoryBytes)), \($0.kernel)"
            }
            let toolchain = content.toolchain.map { "Swift \($0.swift)" + ($0.debug ? ", without optimisation" : "") }
            // No command can repeat a run whose method ("code") or model ("problem") belongs to another program. So
            // the first two words, the command and its subcommand, are dropped.
            let identities = records[index].runs.compactMap(\.identity)
            let isHosted = identities.contains { $0["code"] != nil || $0["problem"] != nil }
            let command = (content.commandLine ?? []).dropFirst(isHosted ? 2 : 0).joined(separator: " ")
            let lines: [(String, String?)] = [
                (isHosted ? "options of a script" : "command", command), ("machine", machine),
                ("built with", toolchain), ("started", content.startedAt),
            ]
            // The page of a survey is published, so it has no path.
            let title = survey == nil ? records[index].path : "survey"
            return HTML.table([title, ""], lines.compactMap { line in line.1.map { [line.0, $0] } })
        }.joined()
    }

    private static func style(_ theme: FigureTheme?) -> String {
        let light = ":root { color-scheme: light; \(FigurePalette.of(.light).style) }"
        let dark = ":root { color-scheme: dark; \(FigurePalette.of(.dark).style) }"
        let colors =
            switch theme {
            case .light: light
            case .dark: dark
            case nil: light + "\n@media (prefers-color-scheme: dark) { \(dark) }"
            }
        // Clicks in the key can hide the first 64 curves of a figure.
        let hiddenCurves =
            (0..<64).map { "figure:has(input.k\($0):not(:checked)) g.k\($0)" }.joined(separator: ", ")
            + " { display: none }"
        let switches = ProgressAxis.allCases.indices.map { ".curves:has(.axis-\($0):checked) > .curve-\($0)" }
        return colors + """

            body { background: var(--c0); color: var(--c1); font: 15px/1.5 system-ui, sans-serif; margin: 0 }
            main { max-width: 1216px; margin: auto; padding: 1rem 8px }
            main, .rest > div { display: grid; gap: 1rem 32px;
              grid-template-columns: repeat(auto-fit, minmax(min(100%, 592px), 1fr)) }
            h1, main > p, main > ul, .findings, .rest, .others, section:has(table, .timeline, .panels) { grid-column: 1 / -1 }
            .warnings { margin: 0; padding: 0.4rem 0.8rem 0.4rem 1.6rem; border-left: 4px solid #d55e00;
              background: #d55e0020; overflow-wrap: anywhere }
            .notes { margin: 0; padding-left: 1.6rem; overflow-wrap: anywhere }
            .findings table { font-size: 1rem } .findings td:first-child { font-weight: 600; min-width: 15rem }
            .findings td, .findings th { text-align: left; white-space: normal; vertical-align: top }
            .rest { min-width: 0 } .rest > summary { cursor: pointer; font-weight: 600; margin-bottom: 0.5rem }
            .panels { display: flex; flex-wrap: wrap; gap: 0 32px }
            h1 { margin: 0; overflow-wrap: anywhere } h2 { overflow-wrap: anywhere; font-size: 1.05rem; margin: 0.5rem 0 }
            main > p { margin: 0; overflow-wrap: anywhere } .verdict { font-size: 1.1rem; font-weight: 600 }
            section { min-width: 0 } figure { margin: 0 } figure svg[role] { max-width: 100%; height: auto }
            figcaption, section p, .words { font-size: 0.85rem; opacity: 0.8 } figcaption code { display: inline-block }
            .wide { overflow-x: auto } .timeline > svg { display: block; width: 1216px }
            .timeline rect:not([class]) { fill: none } .timeline text:not([fill]) { fill: var(--c1) }
            .timeline line { stroke: var(--c2) } .timeline rect[class] { stroke: var(--c0) }
            table { border-collapse: collapse; margin-bottom: 0.5rem; font-size: 0.85rem }
            th, td { text-align: right; padding: 0.2rem 0.5rem;
              border-bottom: 1px solid var(--c2); font-variant-numeric: tabular-nums }
            td { white-space: nowrap } td:first-child { white-space: normal; overflow-wrap: anywhere; min-width: 9rem }
            .key { list-style: none; margin: 0.2rem 0; padding: 0; font-size: 0.8rem; columns: 16rem }
            .key li { break-inside: avoid; overflow-wrap: anywhere }
            .key label { display: flex; gap: 0.3rem; cursor: pointer }
            .key input { position: absolute; opacity: 0 } .key input:focus-visible ~ span { outline: 1px solid }
            .key input:not(:checked) ~ * { opacity: 0.35; text-decoration: line-through }
            \(hiddenCurves)
            .key svg { flex: none; margin-top: 0.25rem }
            th:first-child, td:first-child { text-align: left } thead th { vertical-align: bottom }
            .origin td { text-align: left; white-space: normal; overflow-wrap: anywhere }
            .origin td:first-child { white-space: nowrap; min-width: 5rem }
            @media (max-width: 40rem) {
              thead { display: none } table, tbody { display: block }
              tr { display: block; border-bottom: 1px solid var(--c2); padding: 0.3rem 0 }
              td, .origin td { display: flex; justify-content: space-between; gap: 1rem; border: 0;
                padding: 0.1rem 0; text-align: right; white-space: normal }
              td::before { content: attr(data-column); opacity: 0.7; text-align: left }
              td.none { display: none } td:first-child { font-weight: 600 } td:first-child::before { content: none } }
            .curves > div { display: none } \(switches.joined(separator: ", ")) { display: block }
            .curves > label { margin-right: 0.7rem; white-space: nowrap; font-size: 0.85rem }
            svg.small { display: none }
            @media (max-width: 623px) { svg.large { display: none } svg.small { display: inline } }
            """
    }
}
