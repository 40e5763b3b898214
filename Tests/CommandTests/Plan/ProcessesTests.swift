import CommandOptions
import MPILink
import Messaging
import Planning
import Platform
import Testing

@testable import Command

/// Tests what `--clock mpi` does without MPI. `Tests/Checks/MPI/run` tests the rest.
@Suite struct ProcessesTests {
    @Test(arguments: [
        ("train --clock mpi", true), ("bench collectives --clock=mpi", true), ("train --clock mpi --clock wall", false),
        ("train --clock mpi --help", false), ("theory --clock mpi", false), ("train mpi --clock", false),
    ])
    func `MPI starts only for a run on its clock`(line: String, isAsked: Bool) {
        #expect(Processes.isAsked(by: line.split(separator: " ").map(String.init)) == isAsked)
    }

    @Test func `processes may differ in paths and output, but in nothing else`() throws {
        func difference(_ first: [String: String], _ second: [String: String]) throws -> String? {
            ProcessGroup.disagreement(
                try [first, first, second].map { Processes.sharedOptions(try GivenOptions($0, for: .train)) })?
                .description
        }
        #expect(try difference(["test": "a", "json": "out", "seed": "2"], ["test": "b", "seed": "2"]) == nil)
        #expect(
            try difference(["seed": "2"], ["seed": "3"])
                == "process 2: found --seed 3, expected --seed 2, as in process 0")
        #expect(try difference([:], ["test": "b"]) == "process 2: found --test, expected no --test, as in process 0")
    }

    @Test func `the measured network is used as if its numbers had been typed`() throws {
        let workspace = try Workspace()
        let advise = "relaxed advise --parameters 1M --compute 10ms --codec-time none --workers 2,3"
        let state = "export XDG_STATE_HOME=\"$PWD\""
        let missing = try workspace.shell("\(state); \(advise) --network measured")
        #expect(missing.code == 2 && missing.errors.contains("needs a measurement first"))
        let measured = try workspace.shell(
            "\(state); mkdir relaxed; echo between 70us 95Mbps >relaxed/measured-network; \(advise) --network measured --csv -"
        )
        #expect(measured.code == 0)
        #expect(measured.output == (try workspace.shell("\(advise) --latency 70us --bandwidth 95Mbps --csv -").output))
    }

    @Test(arguments: [
        ([:], 1), (["OMPI_COMM_WORLD_SIZE": "4"], 4), (["PMI_SIZE": "3"], 3), (["SLURM_STEP_NUM_TASKS": "8"], 8),
        (["SLURM_NTASKS": "8", "SLURM_PROCID": "0"], 1), (["SLURM_NTASKS": "8", "SLURM_PROCID": "5"], 8),
        (["SLURM_NTASKS": "8", "SLURM_STEP_ID": "0", "SLURM_STEP_NUM_TASKS": "1"], 1),
        (["OMPI_COMM_WORLD_SIZE": "1", "SLURM_STEP_NUM_TASKS": "8"], 1),
        (["SLURM_NTASKS": "8", "SLURM_PROCID": "0", "SLURM_STEP_ID": "-5"], 1),
        (["SLURM_NTASKS": "8", "SLURM_STEP_ID": "4294967290", "SLURM_STEP_NUM_TASKS": "8"], 1),
        (["SLURM_NTASKS": "8", "SLURM_STEPID": "batch"], 1), (["SLURM_NTASKS": "8", "SLURM_STEP_ID": "3"], 8),
        (["OMPI_COMM_WORLD_SIZE": "4", "SLURM_STEP_ID": "-5"], 4),
    ])
    func `the launcher's variables give the number of processes`(environment: [String: String], count: Int) {
        #expect(Launcher.processCount(in: environment) == count)
    }

    @Test func `processes that each train alone are warned, even if quiet`() throws {
        let workspace = try Workspace()
        try workspace.write("rows", "1 1:1\n0 2:1\n")
        let outcome = try workspace.shell("export SLURM_STEP_NUM_TASKS=4; relaxed train rows --algorithm gd --quiet")
        #expect(outcome.code == 0 && outcome.errors.hasPrefix("warning: without --clock mpi, each of the 4 processes"))
    }

    @Test(arguments: [("missing.so", "cannot be loaded"), ("libz.so.1", "another kind")])
    func `a library that is no MPI is refused`(library: String, text: String) throws {
        let outcome = try Workspace().shell("export RELAXED_MPI_LIBRARY=\(library); relaxed train --clock mpi")
        #expect(outcome.code == 2 && outcome.errorLines.count == 1 && outcome.errors.contains(text))
    }

    @Test(arguments: [
        (["SLURM_MPI_TYPE": "pmix_v4"], [["openmpi-bin"], ["mpich"]]),
        (["PMIX_RANK": "0"], [["openmpi-bin"], ["mpich"]]),
        (["SLURM_MPI_TYPE": "pmi2"], [["mpich"], ["openmpi-bin"]]), ([:], [["openmpi-bin", "mpich"]]),
        (["SLURM_MPI_TYPE": "pmix", "MPI_LOCALNRANKS": "2"], [["mpich"]]),
    ])
    func `the launcher's protocol chooses the library and the advice`(
        environment: [String: String], packages: [[String]]
    ) {
        let found = MPILibrary.candidates(in: environment)
        #expect(found.map { $0.map { String($0.remedy.split(separator: " ").last!) } } == packages)
    }
}
