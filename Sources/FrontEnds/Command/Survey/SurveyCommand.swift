// `relaxed survey` measures a machine within a budget of time, and writes one record and one page. Runs on the main
// thread.

import ArgumentParser
import CommandOptions
import Planning
import Platform
import Preparation
import Reporting
import Training

struct SurveyCommand: VerbCommand {
    static let verb = Verb.survey
    static let configuration = described(
        "Measure this machine, and write one page that starts with the answers.", usage: "[DATA] [OPTIONS]",
        more: """
            It measures staleness and the speed-up of training against the number of workers, the latency between cores, \
            collectives and codecs. Ctrl-C keeps what is done. Without gnuplot the page has no figures; \
            `relaxed report` adds them from the record on any machine.
            """)

    @Argument(help: .init("Data file, as for `relaxed train`. Default: flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let (page, recordPath) = try files()
        let output = try OutputPlan(given, inputs: [data, given.test])
        let request = try request()
        let environment = request.environment
        let stop = console.stopRequest()
        var progressLine = ProgressLine(isQuiet: output.isQuiet)
        let measured = try request.measure(stop: stop) { note in
            progressLine.clear()
            output.note([note])
        } progress: { name, share in
            progressLine.update(.init(label: name, fraction: share))
        } save: { soFar in
            guard OutputPlan.isReplaceable(recordPath) else { return }
            // Ignore a failure here. The final write would fail in the same way, and it reports the error.
            try? AtomicFile.write(
                JSONOutput.text(of: HeadedRecord(environment: environment, body: soFar)), to: recordPath)
        }
        progressLine.clear()
        let wasCutShort = stop.isRequested
        if measured.isEmpty && !wasCutShort {
            for reason in measured.warnings { Relaxed.say("error: \(reason)") }
            throw ExitCode(1)
        }
        let result = try SurveyResult(measured, environment, name: recordPath)
        // A file that cannot be written must lose neither the other file nor the findings.
        var failures: [any Error] = []
        var saved: [String] = []
        func write(_ text: String, to path: String, as name: String, _ option: DeclaredOption<String>) {
            do {
                try AtomicFile.write(text, to: console.file(path), option: "\(option)")
                saved.insert("the \(name) is \(path)", at: 0)
            } catch { failures.append(error) }
        }
        write(result.record, to: recordPath, as: "record", Options.output.json)
        // After an early Ctrl-C there may be nothing to show.
        if !measured.isEmpty {
            var drawn: (html: String, hint: String?)?
            do { drawn = try result.page() } catch { failures.append(error) }
            if let drawn { write(drawn.html, to: page, as: "page", Options.output.out) }
            output.show("\(result)\n" + saved.joined(separator: ", and ").printable.wrapped() + "\n")
            if let hint = drawn?.hint { output.note(hint) }
        }
        for error in failures.dropLast() { Relaxed.say(error) }
        if let last = failures.last { throw last }
        if wasCutShort { throw Interruption.exitCode }
    }

    private func request() throws(InputError) -> SurveyRequest {
        var request = SurveyRequest(try DataPlan(given, path: data))
        request.workers = try given.workerCount()
        request.budgetSeconds = given.budget ?? request.budgetSeconds
        let surveyOptions =
            [Options.run.workers.facts, Options.tools.budget.facts] + Options.output.options.map(\.facts)
        request.dataOptions = given.texts(without: surveyOptions)
        request.flags = Set(Options.all.map(\.facts).filter(\.isFlag).map(\.name))
        return request
    }

    /// The paths of the page and of the record. Throws unless both can be written.
    private func files() throws(InputError) -> (page: String, record: String) {
        let out = "\(Options.output.out)"
        let json = "\(Options.output.json)"
        let page = given.out ?? "survey.html"
        if page != "-", FigureFile(named: page) != nil || [".json", ".tex"].contains(where: page.hasSuffix) {
            throw InputError(at: out, found: page, expected: "the name of a page, such as survey.html")
        }
        let pageStem = page.hasSuffix(".html") ? String(page.dropLast(".html".count)) : page
        let stem = page == "-" ? "survey" : pageStem
        let record = given.json ?? stem + ".json"
        try FigureFile.refuseOtherFormats(page)
        try OutputTargets.requireDistinct([(out, page), (json, record)], from: [data] + given.inputFiles)
        for (option, path) in [(out, page), (json, record)] { try AtomicFile.check(path, option: option) }
        // A default path may replace only an earlier survey. The marks are texts that its page and its record contain.
        if given.out == nil { try OutputTargets.requireWrittenByVerb(page, mark: "class=\"findings\"", option: out) }
        if given.json == nil { try OutputTargets.requireWrittenByVerb(record, mark: "\"loadOfOthers\"", option: json) }
        return (page, record)
    }
}
