// Measures staleness and its cost on the file that the argument names, or on the bundled flights.

import RelaxedSGD

var request = StalenessRequest(DataPlan(path: CommandLine.arguments.dropFirst().first))
request.algorithms = try Algorithm.list(parsing: "hogwild,asgd")
request.workers = [1, 2]
request.epochs = 1
request.repeats = 2
let study = try request.run()
print(study, study.details, separator: "")
for run in study.records { print(run.settings.algorithm, run.settings.workers, "mean tau:", run.staleness.all.mean) }
