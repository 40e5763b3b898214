import Datasets
import Foundation
import Platform
import TestSupport
import Testing

/// Zip files from Python's `zipfile` with names that are not ASCII.
@Suite struct ZipNameTests {
    private let scratch = try! Scratch()

    /// The folder `données` with the table `é.csv`.
    private static let folder = """
        UEsDBBQAAAgAAAAAIQAAAAAAAAAAAAAAAAAJAAAAZG9ubsOpZXMvUEsDBBQAAAgAAAAAIQDTkaZUBgAAAAYAAAAPAAAAZG9ubsOp
        ZXMvw6kuY3N2eAoxCjIKUEsBAhQDFAAACAAAAAAhAAAAAAAAAAAAAAAAAAkAAAAAAAAAAAAAAIABAAAAAGRvbm7DqWVzL1BLAQIU
        AxQAAAgAAAAAIQDTkaZUBgAAAAYAAAAPAAAAAAAAAAAAAACAAScAAABkb25uw6llcy/DqS5jc3ZQSwUGAAAAAAIAAgB0AAAAWgAA
        AAAA
        """
    /// Two empty files.
    private static let pair = """
        UEsDBBQAAAgAAAAAIQAAAAAAAAAAAAAAAAACAAAAw6lQSwMEFAAACAAAAAAhAAAAAAAAAAAAAAAAAAMAAADooahQSwECFAMUAAAI
        AAAAACEAAAAAAAAAAAAAAAAAAgAAAAAAAAAAAAAAgAEAAAAAw6lQSwECFAMUAAAIAAAAACEAAAAAAAAAAAAAAAAAAwAAAAAAAAAA
        AAAAgAEgAAAA6KGoUEsFBgAAAAACAAIAYQAAAEEAAAAAAA==
        """

    private func file(_ base64: String) throws -> String {
        try scratch.file("data.zip", try #require(Data(base64Encoded: base64, options: .ignoreUnknownCharacters)))
    }

    @Test func `a table in a folder is read`() throws {
        #expect(try dense(file(Self.folder)).allValues == [[1], [2]])
    }

    @Test func `an error names the files`() throws {
        let error = #expect(throws: InputError.self) { try DataInput(file(Self.pair)) }
        #expect(error?.found == "a zip file with 2 files: é, 表")
    }
}
