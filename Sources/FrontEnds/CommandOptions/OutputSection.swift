// Declares options about the output.

import Platform

private let generatorHelp = "Write the rows to this file. Default: standard output."

package final class OutputSection: OptionSection {
    package let title = "Output"

    package let json = file(
        .json, "Write all results as JSON; - is standard output.",
        Set(Verb.allCases).subtracting([.report, .dataConvert]).subtracting(Set<Verb>.generators),
        OptionTraits(
            soughtAs: ["output", "out", "save-json", "log"],
            help: [.survey: "The file for the JSON record. Default: the name of the page, with .json."]))

    package let resume = flag(
        "resume",
        """
        Keep the finished runs in the file of --json, and make only the missing ones. To continue training a model, use \
        --model-in.
        """, .training, OptionTraits(rare: true, soughtAs: ["continue"]))

    package let csv = file(
        .csv, "Write the results as CSV; - is standard output.",
        .training.union(Set<Verb>.benchmarks).union([.advise, .benchCompare]), OptionTraits(soughtAs: ["table"]))

    package let quiet = flag(
        .quiet, "Print no tables, notes or progress.",
        Set(Verb.allCases).subtracting([.report, .dataConvert]).subtracting(Set<Verb>.generators),
        OptionTraits(soughtAs: ["silent", "q"]))

    package let details = flag(
        .details, "Print all results, not only a summary.",
        .training.union(Set<Verb>.benchmarks).union([.benchCompare, .advise, .theory, .topology, .simulate, .predict]),
        OptionTraits(soughtAs: ["verbose", "full", "v"]))

    package let out = file(
        .out, "Write the result to this file; - is standard output.",
        Set<Verb>.generators.union([.predict, .report, .survey, .theory, .simulate, .codecs]),
        OptionTraits(
            rareVerbs: [.theory, .simulate], soughtAs: ["output"],
            help: [
                .survey: "The file for the HTML page. Default: survey.html.",
                .report:
                    "The file for the page or the figure; - is standard output. Default for the page: report.html.",
                .generateSparse: generatorHelp, .generateQuadratic: generatorHelp, .generateRatings: generatorHelp,
                .theory: "The file for --figure: .svg, .pdf, .png or .csv. Default: descent.svg.",
                .simulate: "The file for --figure. Default: machines.svg.",
            ]))

    package var rules: [OptionRule] { [resume.needs(json)] }
}
