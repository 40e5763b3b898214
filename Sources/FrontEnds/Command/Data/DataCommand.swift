// `relaxed data` describes, converts and generates data sets. Runs on the main thread.

import ArgumentParser
import CommandOptions
import DataTools
import Datasets
import Planning
import Platform
import Preparation
import Reporting

struct DataCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "data", abstract: "Describe, convert or generate data sets.",
        subcommands: [DataInfoCommand.self, DataConvertCommand.self, DataGenerateCommand.self])
}

struct DataInfoCommand: VerbCommand {
    static let verb = Verb.dataInfo
    static let configuration = described(
        "Show rows, features and labels of a data set of any format.", usage: "[DATA] [OPTIONS]",
        more: """
            For sparse rows it also lists the most frequent features, on which the workers of hogwild collide. For \
            dense rows it lists the mean and the standard deviation of each column.
            """)

    @Argument(
        help: .init(
            "A file, or - for standard input. Default: the training rows of the bundled flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let plan = try DataPlan(given, path: data)
        let output = try OutputPlan(given, inputs: [data])
        let team = try WorkerTeam(
            placement: output.placement(workers: given.workerCount() ?? plan.readers(on: .ignoringLoad())))
        let workers = team.count
        let top = given.top ?? 10
        let input = try plan.open()
        let reader = DataReader(plan, team: team)
        let info: DataInfo
        if input.format == .ratings {
            info = try DataInfo(reader.ratings(input), name: input.path, workers: workers, top: top)
        } else if input.format.isDense {
            // A table in a dense format, such as CSV, can also be read as sparse rows, for example with --sparse.
            switch try reader.table(input, for: .inspecting) {
            case .dense(let loaded):
                if given.positive != nil {
                    throw InputError(
                        at: "\(Options.data.positive)",
                        "is for libsvm; \(input.path) is \(input.format.rawValue), whose labels are counted one by one")
                }
                info = DataInfo(loaded, name: input.path, format: input.format, workers: workers, top: top)
            case .sparse(let table, let bytes, let seconds, let notes):
                reader.add(notes, on: table.dataset.name)
                if !table.hasLabels {
                    output.note("all rows have the label 0; \(Options.data.label) says where the labels are")
                }
                info = try DataInfo(
                    table.loaded(textBytes: bytes, seconds: seconds), name: input.path,
                    positive: LabelMap.rule(plan.positive, table.encoding.classes),
                    workers: workers, top: top)
            }
        } else {
            let loaded = try reader.sparseFile(input, for: .inspecting)
            let name = data ?? "flights-late (training rows)"
            info = try DataInfo(
                loaded, name: name, positive: LabelMap.rule(plan.positive, nil), workers: workers, top: top)
        }
        output.note(reader.notes)
        output.show(info.text)
        try output.writeJSON(info.record)
    }
}
