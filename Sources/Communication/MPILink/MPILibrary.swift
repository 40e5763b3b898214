// Finds and loads the MPI library that matches the launcher. One thread at a time uses this code.

import CBundledData
import CMPI
import FoundationEssentials
import Glibc
import Platform

package enum MPILibrary {
    private static let variable = "RELAXED_MPI_LIBRARY"

    package struct Kind: Sendable {
        fileprivate let abi: cmpi_kind
        package let name: String
        /// An environment variable that only this MPI's launcher sets.
        fileprivate let launcherVariable: String
        /// Under Slurm's `srun`, the name of the start-up protocol begins with this.
        fileprivate let slurmProtocol: String
        fileprivate let files: [String]
        /// The command that installs it.
        package let remedy: String
    }

    /// MVAPICH and Intel MPI have the ABI of MPICH.
    private static let kinds = [
        Kind(
            abi: CMPI_OPEN_MPI, name: "Open MPI", launcherVariable: "OMPI_COMM_WORLD_SIZE", slurmProtocol: "pmix",
            files: ["libmpi.so.40"], remedy: "apt install openmpi-bin"),
        Kind(
            abi: CMPI_MPICH, name: "MPICH", launcherVariable: "MPI_LOCALNRANKS", slurmProtocol: "pmi2",
            files: ["libmpi.so.12", "libmpich.so.12", "libmpi.so.0"], remedy: "pip install mpich"),
    ]

    /// The kinds of MPI that may work with the launcher, in groups. The preferred group comes first, and all locations
    /// are searched for it before the next group is tried.
    ///
    /// Under `srun`, the kind that usually has Slurm's start-up protocol is preferred. The other kind is a fallback,
    /// because a cluster may have built it for the same protocol.
    package static func candidates(in environment: [String: String]) -> [[Kind]] {
        if let kind = kinds.first(where: { environment[$0.launcherVariable] != nil }) { return [[kind]] }
        let slurmProtocol =
            environment["SLURM_MPI_TYPE"] ?? environment["PMIX_RANK"].map { _ in "pmix" }
            ?? environment["PMI_FD"].map { _ in "pmi2" } ?? ""
        guard let kind = kinds.first(where: { slurmProtocol.hasPrefix($0.slurmProtocol) }) else { return [kinds] }
        return [[kind], kinds.filter { $0.abi != kind.abi }]
    }

    /// Loads the library that the user has named. By default, tries those that are already loaded, then those near the
    /// launcher, then the system's.
    static func load() throws(InputError) {
        let environment = ProcessInfo.processInfo.environment
        let groups = candidates(in: environment)
        let wanted = groups.flatMap(\.self)
        let names = groups[0].map(\.name).joined(separator: " or ")
        let files = wanted.flatMap(\.files)
        let userPaths = environment[variable].flatMap { $0.isEmpty ? nil : [$0] }
        let isUserChoice = userPaths != nil
        let place = isUserChoice ? variable : "MPI"
        let loaded = files.filter { unsafe dlopen($0, RTLD_NOW | RTLD_NOLOAD) != nil }
        // For a name without a folder, `dlopen` searches the system's libraries.
        let searchPaths = groups.map { $0.flatMap(\.files) }.flatMap { fileNames in nearbyPaths(fileNames) + fileNames }
        var firstFailure: String?
        for path in userPaths ?? loaded + searchPaths {
            guard let library = unsafe dlopen(path, RTLD_NOW | RTLD_GLOBAL) else {
                let text = unsafe String(cString: dlerror())
                let isAbsent = text.hasPrefix(path + ": cannot open")
                if isUserChoice || !isAbsent { firstFailure = firstFailure ?? text }
                continue
            }
            // `cmpi_adopt` makes it the MPI library of this process, and returns its ABI.
            if wanted.map(\.abi).contains(unsafe cmpi_adopt(library)) { return }
            throw InputError(
                at: place, found: "\(path), a library of another kind", expected: "the launcher's \(names)")
        }
        if let firstFailure {
            let advice = isUserChoice ? "" : "; install the wheel, which uses this machine's C library"
            throw InputError(at: place, "cannot be loaded (\(firstFailure))" + advice)
        }
        let remedies = groups[0].map(\.remedy) + ["set \(variable)"]
        throw InputError(at: "--clock mpi", "needs \(names): " + remedies.joined(separator: ", or "))
    }

    /// The paths of the existing libraries with these names: first in the launcher's installation, then in the Python
    /// environment that contains this code.
    private static func nearbyPaths(_ files: [String]) -> [String] {
        let codePath = unsafe relaxed_code_path().map { unsafe String(cString: $0) } ?? ""
        // The launcher is PREFIX/bin/NAME, and a Python package lies below PREFIX/lib/python3.x.
        var folders: [String] = []
        if let launcher = Launcher.path?.split(separator: "/") {
            let prefix = launcher.dropLast(2).map { "/" + $0 }.joined()
            folders = ["lib", "lib64", "lib/x86_64-linux-gnu", "lib/aarch64-linux-gnu"].map { prefix + "/" + $0 }
        }
        if let range = codePath.ranges(of: "/python3.").last { folders.append(String(codePath[..<range.lowerBound])) }
        return folders.flatMap { folder in files.map { folder + "/" + $0 } }.filter(FileManager.default.fileExists)
    }
}
